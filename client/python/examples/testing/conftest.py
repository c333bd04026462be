"""Gives the tests a fake lock server. Each pytest-xdist worker has its own."""

from collections.abc import Iterator
from datetime import timedelta

import pytest

from caddylock.testing import FakeServer

# A cluster from `caddylock init` allows leases and at-least times of 14 days.
_server = FakeServer(max_lease=timedelta(days=14)).install()


@pytest.fixture(autouse=True)
def lock_server() -> Iterator[FakeServer]:
    _server.reset()
    yield _server
    _server.reset()  # The setup of the next class runs before this fixture.
