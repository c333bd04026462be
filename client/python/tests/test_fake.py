"""The controls of the fake server."""

import asyncio

import pytest

from caddylock import LockLost, LockTimeout, Unavailable
from caddylock.testing import FakeServer


@pytest.mark.parametrize("options", [{"lease": 60, "renew": False}, {"at_most": 60}])
def test_a_lock_ends_exactly_on_time(options):
    server = FakeServer()
    lock = server.client().acquire("k", **options)
    server.advance(59)
    assert lock.remaining == 1
    server.advance(1)
    assert lock.lost.is_set()
    assert not server.client().holder("k")


async def test_a_wait_ends_on_the_fake_clock():
    server = FakeServer()
    server.client().acquire("k")
    waiter = asyncio.create_task(server.aio_client().acquire("k", wait=7200))
    await asyncio.sleep(0)
    server.advance(7200)
    with pytest.raises(LockTimeout, match=r"within 7200 s: held by .* for 2 h"):
        await waiter


def test_a_short_outage_fails_calls_but_keeps_locks():
    server = FakeServer()
    with server.client() as locks, locks.lock("k"):
        with server.outage(), pytest.raises(Unavailable, match="fake server is down"):
            locks.acquire("other")
        assert locks.holder("k").age >= 5


def test_lose_needs_a_holder():
    server = FakeServer()
    with pytest.raises(ValueError, match="not held"):
        server.lose("k")
    with pytest.raises(LockLost), server.client().lock("k"):
        server.lose("k")
