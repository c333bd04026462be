"""Gives the tests a fake lock server. Each pytest-xdist worker has its own."""

from datetime import timedelta

import pytest

from caddylock.testing import FakeServer

# A cluster from `caddylock init` allows leases and at-least times of 14 days.
_server = FakeServer(max_lease=timedelta(days=14)).install()


@pytest.fixture(autouse=True)
def lock_server() -> FakeServer:
    _server.reset()
    return _server
