"""Sleep, steps of the wall clock, and the fake clocks of test libraries."""

import time

import pytest

from caddylock import Client, LockLost, LossReason, _clock
from support import LONG, PATIENCE, run_program

FROZEN = """
    import asyncio, datetime, time, freezegun, time_machine
    for library in (freezegun.freeze_time, lambda at: time_machine.travel(at, tick=False)):
        with library(datetime.datetime(2001, 1, 1)) as frozen:
            import caddylock
            from caddylock import aio

            async def main():
                async with aio.Client.from_env() as locks:
                    for _ in range(2):
                        brief = await locks.acquire('brief', wait=60, at_most=0.05)
                        await brief.lost.wait()

            for boottime in (None, time.CLOCK_BOOTTIME):
                time.CLOCK_BOOTTIME, saved = boottime, time.CLOCK_BOOTTIME
                with caddylock.Client.from_env() as locks, locks.lock('k', lease=600, wait=1):
                    frozen.move_to(datetime.datetime(2100 if boottime else 2090, 1, 1))
                    assert not locks.try_acquire('k', wait=0.01)
                    asyncio.run(main())
                time.CLOCK_BOOTTIME = saved
"""


@pytest.mark.skipif(not hasattr(time, "CLOCK_BOOTTIME"), reason="it compares both kinds of clock")
def test_fake_clocks_neither_hang_the_client_nor_end_its_locks(address):
    run_program(address, FROZEN)


@pytest.fixture
def step(monkeypatch):
    """Return a function that moves the wall clock."""
    steps, wall = [], _clock.wall
    monkeypatch.setattr(_clock, "wall", lambda: wall() + sum(steps))
    return steps.append


def test_without_boottime_only_forward_steps_count(step):
    clock = _clock.JumpingClock()
    start = clock()
    step(-5000)
    assert 0 <= clock() - start < PATIENCE
    step(1000)
    assert 999 < clock() - start < 1000 + PATIENCE


def test_without_boottime_every_sleep_counts_in_full(monkeypatch):
    clocks = {"monotonic": 5000.0, "time": 1e9}
    monkeypatch.setattr(_clock, "_unfrozen", clocks.get)
    clock, readings = _clock.JumpingClock(), []
    for seconds in 100, 10, -50, 1, 0:
        clocks["time"] += seconds
        readings.append(clock() - 5000)
    assert readings == [100, 110, 110, 111, 111]


@pytest.mark.parametrize("look", [True, False], ids=["a look", "a wait"])
def test_a_sleep_ends_the_lease(address, step, monkeypatch, look):
    monkeypatch.setattr(_clock, "lease_clock", _clock.JumpingClock)
    with Client(address, ping_interval=LONG) as locks:
        lock = locks.acquire("k", lease=LONG)
        lost = lock.lost
        if look:
            step(LONG)
            assert (lock.held, lock.lease_left) == (False, 0)
        else:
            monkeypatch.setattr(lost, "is_set", lambda: False)  # Only the client's thread sees it.
            step(LONG)
            assert lost.wait(PATIENCE)
        with pytest.raises(LockLost) as caught:
            lock.check()
    assert caught.value.reason is LossReason.LEASE_OVER
