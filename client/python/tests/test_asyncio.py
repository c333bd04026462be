"""Cancellation and the life of event loops."""

import asyncio
import itertools
import sys
import threading

import pytest

from caddylock import LockLost, Status, aio
from caddylock.testing import FakeServer
from lockserver import lockserver
from support import LONG, PATIENCE, eventually, until


@pytest.mark.parametrize("keys", [["a"], ["a", "b"]])
@pytest.mark.parametrize("cancellations", [1, 3])
async def test_a_cancellation_at_any_point_leaves_no_lock(address, rival, keys, cancellations):
    locks = aio.Client(address)

    @locks.lock_all(keys, lease=LONG)
    async def work():
        await asyncio.sleep(0)

    for iterations in itertools.count():
        task = asyncio.create_task(work())
        for _ in range(iterations):
            await asyncio.sleep(0)
            rival.query("a")  # gives the server time to reply
        if task.done():
            break
        for _ in range(cancellations):
            task.cancel()
            await asyncio.sleep(0)
        with pytest.raises(asyncio.CancelledError):
            await task
        await (await locks.acquire_all(keys, wait=PATIENCE)).release()
    await task
    assert iterations > 4


@pytest.mark.parametrize("lost", [["outer"], ["inner"], ["inner", "outer"]])
async def test_a_loss_cancels_only_the_block(lost):
    server = FakeServer()
    locks = server.aio_client()

    @locks.lock("outer")
    @locks.lock("inner")
    async def work():
        assert aio.current_lock().key == "inner"
        for key in lost:
            server.lose(key)
        await asyncio.Event().wait()

    with pytest.raises(LockLost):
        await work()
    await asyncio.sleep(0)
    for key in {"outer", "inner"}.difference(lost):
        assert (await locks.query(key)).lease_left == 7
    server.advance(7)
    assert await locks.holder("outer") is await locks.holder("inner") is None
    assert sys.version_info < (3, 11) or not asyncio.current_task().cancelling()


async def test_a_loss_at_the_end_of_a_block_cancels_nothing_after_it():
    server = FakeServer()
    with pytest.raises(LockLost):
        async with server.aio_client().lock("k"):
            server.lose("k")
    await asyncio.sleep(0)


@pytest.mark.skipif(sys.version_info < (3, 11), reason="Python 3.10 cannot count cancellations")
async def test_a_loss_does_not_swallow_another_cancellation():
    server = FakeServer()
    task = asyncio.create_task(server.aio_client().lock("k")(asyncio.Event().wait)())
    await asyncio.sleep(0)
    server.lose("k")
    task.cancel()
    with pytest.raises(asyncio.CancelledError):
        await task


async def test_a_blocked_loop_notices_the_loss_without_yielding(address, rival):
    lock = await aio.Client(address).acquire("k", lease=2)
    until(lambda: not rival.holder("k"))
    assert lock.lost.is_set()
    with pytest.raises(LockLost):
        lock.check()


def test_each_loop_releases_its_locks_when_it_closes(address, rival):
    locks = aio.Client(address)
    asyncio.run(locks.acquire("k"))
    assert not rival.holder("k")
    loop = asyncio.new_event_loop()
    lock = loop.run_until_complete(locks.acquire("k"))
    with pytest.raises(RuntimeError, match="another event loop"):
        asyncio.run(lock.release())
    loop.close()
    assert not rival.holder("k")
    assert not lock.held


async def test_another_loop_can_release(address, rival):
    lock = await aio.Client(address).acquire("k")
    await asyncio.to_thread(asyncio.run, lock.release())
    assert not rival.holder("k")


def add_reader(*_):
    raise NotImplementedError


def test_a_loop_without_readers_cleans_up_when_it_closes(address, rival):
    async def main():
        asyncio.get_running_loop().add_reader = add_reader
        return [await aio.Client(address).acquire(key) for key in "ab"]

    before = set(threading.enumerate())
    for lock in asyncio.run(main()):
        assert not lock.held
        assert not rival.holder(lock.key)
    assert set(threading.enumerate()) <= before


async def test_a_loop_without_readers_gets_a_thread(address, monkeypatch):
    monkeypatch.setattr(asyncio.get_running_loop(), "add_reader", add_reader)
    before = set(threading.enumerate())
    async with aio.Client(address) as locks, locks.lock("k"):
        (thread,) = set(threading.enumerate()) - before
    await eventually(lambda: not thread.is_alive())


async def test_a_burst_larger_than_the_socket_buffer_arrives(tmp_path_factory):
    with lockserver("-listen", f"unix/{tmp_path_factory.mktemp('s')}/s") as address:
        async with aio.Client(address) as locks:
            states = await asyncio.gather(*(locks.query(f"{n:1000}") for n in range(600)))
    assert set(states) == {Status(0, 0, 0)}
