"""Gives the tests a fake lock server. Each pytest-xdist worker has its own."""

import pytest

from caddylock.testing import FakeServer

# Import your application below this line, if it creates its client at import time.
_server = FakeServer().install()


@pytest.fixture(autouse=True)
def lock_server() -> FakeServer:
    _server.reset()
    return _server
