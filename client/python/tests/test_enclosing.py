"""A decorated function inside other locks."""

import asyncio
import os
import threading
from collections.abc import Callable
from contextlib import suppress
from queue import SimpleQueue

import pytest

from caddylock import Client, LockLost, aio, current_lock, current_multi_lock
from caddylock.testing import FakeServer


def _in_a_block(locks: Client, work: Callable[[], object]) -> None:
    with locks.lock("customer"):
        work()


def _in_the_block_of_a_handle(locks: Client, work: Callable[[], object]) -> None:
    with locks.acquire("customer"):
        work()


OUTER = {
    "a decorator": lambda locks, work: locks.lock("customer")(work)(),
    "several keys": lambda locks, work: locks.lock_all(["customer", "other"])(work)(),
    "a block": _in_a_block,
    "the block of a handle": _in_the_block_of_a_handle,
}
INNER = {
    "lock": lambda locks: locks.lock("cap"),
    "try_lock": lambda locks: locks.try_lock("cap"),
    "locked": lambda locks: locks.locked("cap"),
    "lock_any": lambda locks: locks.lock_any(["cap"]),
    "lock_all": lambda locks: locks.lock_all(["cap", "cap2"]),
}


@pytest.mark.parametrize("outer", OUTER)
@pytest.mark.parametrize("inner", INNER)
def test_a_function_does_not_start_under_a_lost_lock(outer: str, inner: str) -> None:
    server, started = FakeServer(), []
    locks = server.client()
    call = INNER[inner](server.client())(lambda: started.append(True))

    def work() -> None:
        with locks.lock("between"):
            server.lose("customer")
            call()

    with pytest.raises(LockLost, match="customer"):
        OUTER[outer](locks, work)
    assert not started
    assert locks.holder("cap") is None

    call()  # The lost lock's block has ended.
    assert started


@pytest.mark.parametrize("inner", INNER)
async def test_a_coroutine_that_dropped_its_cancellation_starts_no_function(inner: str) -> None:
    server, started = FakeServer(), []
    locks = server.aio_client()

    @INNER[inner](locks)
    async def call() -> None:
        started.append(True)

    with suppress(LockLost):
        async with locks.lock("customer"):
            server.lose("customer")
            with suppress(asyncio.CancelledError):
                await asyncio.Event().wait()
            with pytest.raises(LockLost, match="customer"):
                await call()
    assert not started
    assert await locks.holder("cap") is None


async def test_a_job_that_outlasts_its_lost_block_is_stopped_and_its_task_is_not() -> None:
    server, go, results = FakeServer(), threading.Event(), SimpleQueue()
    locks = server.aio_client()
    call = server.client().lock("cap")(lambda: "started")
    loop = asyncio.get_running_loop()

    def job() -> None:
        loop.call_soon_threadsafe(server.lose, "customer")
        go.wait()
        try:
            results.put(call())
        except LockLost:
            results.put("stopped")

    try:
        with pytest.raises(LockLost):
            async with locks.lock("customer"):
                await asyncio.to_thread(job)
        assert call() == "started"
    finally:
        go.set()
    assert await asyncio.to_thread(results.get) == "stopped"


def test_a_loss_during_the_wait_for_the_inner_lock_counts() -> None:
    outer_server, started = FakeServer(), []
    locks = FakeServer().client(hook=lambda _: outer_server.advance(60))  # at the inner grant
    with pytest.raises(LockLost), outer_server.client().lock("customer", renew=False):
        locks.lock("cap")(lambda: started.append(True))()
    assert not started


def test_a_released_lock_and_the_loss_of_another_thread_stop_no_function() -> None:
    server, started = FakeServer(), []
    locks = server.client()
    call = locks.lock("cap")(lambda: started.append(True))
    with locks.lock("customer") as lock:
        lock.release()
        call()

    ready = threading.Event()
    other = threading.Thread(target=lambda: ready.wait() and call())
    other.start()
    with suppress(LockLost), locks.lock("customer"):
        server.lose("customer")
        ready.set()
        other.join()
    assert len(started) == 2


@pytest.mark.skipif(not hasattr(os, "fork"), reason="needs fork")
@pytest.mark.filterwarnings("ignore:.*fork:DeprecationWarning")
def test_a_worker_that_is_forked_inside_a_block_can_take_its_own_locks(address: str) -> None:
    with Client(address) as locks, locks.lock("leader"):
        if (child := os.fork()) == 0:
            try:
                os._exit(locks.lock("item")(lambda: 0)())
            finally:
                os._exit(1)
        assert os.waitpid(child, 0)[1] == 0


def test_a_key_selects_an_enclosing_lock() -> None:
    locks = FakeServer().client()

    @locks.lock_any(["cap"])
    def call() -> tuple[object, ...]:
        with pytest.raises(RuntimeError, match="'elsewhere'"):
            current_lock("elsewhere")
        with pytest.raises(RuntimeError, match="current_multi_lock"):
            current_lock("b")
        return current_lock().key, current_lock("customer"), current_multi_lock("b")

    with locks.lock("customer") as customer, locks.lock_all(["a", "b"]) as several:
        assert call() == ("cap", customer, several)
    with pytest.raises(RuntimeError, match="'customer'"):
        current_lock("customer")


async def test_a_key_selects_an_enclosing_lock_of_a_coroutine() -> None:
    locks = FakeServer().aio_client()

    @locks.lock("cap")
    async def call() -> tuple[object, ...]:
        return aio.current_lock("customer"), aio.current_multi_lock("b")

    async with locks.lock("customer") as customer, locks.lock_all(["a", "b"]) as several:
        assert await call() == (customer, several)
