"""Calls whose step in the client's thread runs out of memory."""

import threading
from concurrent.futures import Future

import pytest

from caddylock import Client, Unavailable
from caddylock._core.acquire import Acquire, AcquireAll
from caddylock._core.express import Express
from caddylock._core.request import Request
from caddylock._io.channel import Channel
from caddylock._io.threaded import ThreadEngine
from support import LONG, PATIENCE, until


def fail_once(monkeypatch, owner, name, *, afterwards=False):
    """Make the next call of a method run out of memory, before or after its work."""
    original = getattr(owner, name)

    def fail(*arguments):
        monkeypatch.setattr(owner, name, original)
        if afterwards:
            original(*arguments)
        raise MemoryError

    monkeypatch.setattr(owner, name, fail)


@pytest.fixture
def locks(address, monkeypatch):
    """Return a connected client whose own thread takes every step."""
    monkeypatch.setattr(ThreadEngine, "_finish_directly", lambda *_: False)
    with Client(address) as client:
        client.query("k")
        yield client


@pytest.mark.parametrize("keys", [["k"], ["k", "l"]], ids=["one key", "two keys"])
@pytest.mark.parametrize(
    ("owner", "name"), [(Express, "start"), (Channel, "ready"), (ThreadEngine, "_wake")]
)
def test_an_acquire_succeeds_although_a_step_runs_out_of_memory(
    locks, monkeypatch, keys, owner, name
):
    fail_once(monkeypatch, owner, name)
    finished = Future()
    threading.Thread(
        target=lambda: finished.set_result(locks.acquire_all(keys)), daemon=True
    ).start()
    assert finished.result(PATIENCE).held


@pytest.mark.parametrize(
    ("owner", "name"),
    [(Acquire, "_granted"), (AcquireAll, "_after"), (AcquireAll, "_acquired")],
)
def test_an_acquire_that_cannot_go_on_fails_and_leaves_no_key(locks, monkeypatch, owner, name):
    fail_once(monkeypatch, owner, name)
    with pytest.raises(Unavailable, match="unexpected error"):
        locks.acquire_all(["k", "l"], lease=LONG)
    until(lambda: not locks.holder("k"))


def test_a_lock_is_renewed_again_after_a_renewal_ran_out_of_memory(locks, monkeypatch):
    lock = locks.acquire("k", lease=LONG)
    fail_once(monkeypatch, Request, "end", afterwards=True)
    with pytest.raises(Unavailable, match="unexpected error"):
        lock.renew()
    lock.renew()
