"""The turns that a client takes in an event loop. Only the test moves the client's clock."""

import asyncio
import select
from unittest import mock

import pytest

from caddylock import _clock, aio
from caddylock._io.looped import LoopEngine
from support import PATIENCE, eventually, fail_once


@pytest.fixture
def clock(monkeypatch):
    clock = mock.Mock(return_value=0)
    monkeypatch.setattr(_clock, "lease_clock", lambda: clock)
    monkeypatch.setattr(_clock, "wall", clock)
    monkeypatch.setattr(_clock, "may_freeze", lambda: False)  # The loop's own timers are used.
    return clock


async def connected(locks):
    """Return the engine when both connections are up, so that only replies can arrive."""
    engine = locks._runner()
    await eventually(lambda: len(engine.core.router.usable) == 2)
    return engine


@pytest.mark.parametrize("error", [MemoryError, asyncio.CancelledError])
async def test_a_holder_is_told_although_setting_the_timer_failed(
    address, clock, monkeypatch, error
):
    errors = []
    asyncio.get_running_loop().set_exception_handler(lambda _, e: errors.append(e["exception"]))
    async with aio.Client(address) as locks:
        await connected(locks)
        lock = await locks.acquire("k", at_most=0.001)  # The timer now fires again and again.
        told = asyncio.create_task(lock.lost.wait())
        fail_once(monkeypatch, LoopEngine, "_time_to_sleep", error=error)
        await eventually(lambda: errors)
        clock.return_value += 1
        assert await asyncio.wait_for(told, PATIENCE)
    assert list(map(type, errors)) == [error]


async def test_a_reply_that_arrived_while_the_loop_was_blocked_is_not_late(address, clock, caplog):
    caplog.set_level("INFO", "caddylock")
    async with aio.Client(address, ping_timeout=5) as locks:
        engine = await connected(locks)
        first = asyncio.create_task(locks.acquire("k", wait=0))
        for _ in range(2):  # The task starts, and then the client sends its request.
            await asyncio.sleep(0)
        assert select.select([engine.selector], [], [], PATIENCE)[0]
        clock.return_value += 6
        await locks.query("k")  # Its turn comes before the loop reports the reply.
        assert (await first).held
        assert f"connection to {address} lost" not in caplog.text


async def test_requests_in_a_row_cost_one_read_each_and_share_a_timer(address, clock):
    async with aio.Client(address) as locks:
        engine = await connected(locks)
        engine._timer.cancel()
        with (
            mock.patch.object(asyncio.get_running_loop(), "call_later") as timers,
            mock.patch.object(engine.selector, "select", wraps=engine.selector.select) as reads,
        ):
            for _ in range(5):
                await locks.query("k")
        assert reads.call_count == 5
        assert timers.call_count <= 1


async def test_a_closed_client_leaves_no_reader_in_the_loop(address, clock):
    async with aio.Client(address) as locks:
        descriptor = (await connected(locks)).selector.fileno()
    assert not asyncio.get_running_loop().remove_reader(descriptor)
