"""Threads, signals and garbage collection."""

import gc
import itertools
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

import pytest

from caddylock import AcquireCancelled, Cancellation, Client, ClientClosed, current_lock
from caddylock._io.relay import Relay
from support import LONG, PATIENCE, until


def test_threads_share_a_scope(rival):
    scope, tokens = rival.lock("k"), []

    def work(_):
        with scope as lock:
            tokens.extend([lock.token, rival.query("k").token])

    with ThreadPoolExecutor(8) as pool:
        list(pool.map(work, range(200)))
    assert tokens[::2] == tokens[1::2] == sorted(set(tokens))


def test_another_thread_can_leave_a_scope_that_has_waiters(address, rival):
    with ThreadPoolExecutor(2) as pool, Client(address) as locks:
        scope = locks.lock("k")
        first = pool.submit(scope.__enter__).result()
        second = pool.submit(scope.__enter__)
        until(lambda: rival.query("k").waiters)
        scope.__exit__(None, None, None)
        assert not first.held
        assert second.result().held
        scope.__exit__(None, None, None)
        assert not rival.holder("k")


@pytest.mark.parametrize("absent", [None, 0, 3])
def test_a_relay_wakes_all_callers_even_if_one_has_left(absent, monkeypatch):
    if absent is None:  # Then the callers must wake each other.
        monkeypatch.setattr("caddylock._io.relay._PATIENCE", 10 * PATIENCE)
    relay, gates = Relay(), [threading.Lock() for _ in range(8)]
    for gate in gates:
        gate.acquire()
    relay.due += gates

    def wait(gate):
        woken = gate.acquire(timeout=PATIENCE)
        relay.pass_on()
        return woken

    with ThreadPoolExecutor(len(gates)) as pool:
        woken = pool.map(wait, [gate for n, gate in enumerate(gates) if n != absent])
        relay.run()
        assert all(woken)


def test_a_decorated_function_sees_its_lock(rival):
    @rival.lock("k")
    def job(key):
        return current_lock().token == rival.query(key).token

    assert job("k")
    assert job.__name__ == "job"
    assert not rival.holder("k")
    with pytest.raises(RuntimeError, match="decorated"):
        current_lock()


def test_an_earlier_cancellation_prevents_the_acquire(rival):
    cancellation = Cancellation()
    cancellation.cancel()
    with pytest.raises(AcquireCancelled):
        rival.acquire("k", cancel=cancellation)
    assert not rival.holder("k")


def test_a_forgotten_client_lives_as_long_as_its_locks(address):
    before = set(threading.enumerate())
    lock = Client(address).acquire("k")
    gc.collect()
    lock.renew()
    lock.release()
    del lock
    until(lambda: gc.collect() >= 0 and set(threading.enumerate()) <= before)


def pass_with_signal(locks, position, handler):
    """Pass through a block, and run handler at a call or return, as Python does for a signal."""
    events = itertools.count()

    def profile(frame, event, _):
        if event in ("call", "c_return") and frame.f_code.co_name != "__del__":
            if next(events) == position:
                handler()

    locks.query("k")
    gc.disable()  # Python would swallow an exception in a finalizer.
    try:
        with suppress(KeyboardInterrupt, ClientClosed):
            sys.setprofile(profile)
            with locks.lock("k", lease=LONG):
                pass
            sys.setprofile(None)
    finally:
        sys.setprofile(None)
        gc.enable()
    return next(events) > position


def interrupt():
    raise KeyboardInterrupt


@pytest.mark.parametrize("action", ["raise", "close"])
def test_a_signal_at_any_point_leaves_no_lock(address, rival, action):
    for position in itertools.count():
        with Client(address) as locks:
            other = locks.acquire("other")
            struck = pass_with_signal(
                locks, position, interrupt if action == "raise" else locks.close
            )
            if action == "raise":
                locks.acquire("k", wait=20).release()
                other.renew()
        assert not rival.holder("k"), position
        if not struck and position > 250:
            break
