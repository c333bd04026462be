"""Calls whose step in the client's thread runs out of memory, or meets another exception."""

import threading
from concurrent.futures import Future
from unittest import mock

import pytest

from caddylock import Client, LockReleased, LockTimeout, Unavailable
from caddylock._core.acquire import Acquire, AcquireAll
from caddylock._core.express import Express
from caddylock._core.release import ReleaseAll
from caddylock._core.request import Request
from caddylock._io import engine, threaded
from caddylock._io.channel import Channel
from caddylock._io.threaded import ThreadEngine
from support import LONG, PATIENCE, fail_once, until


def in_thread(function, *arguments, **options):
    """Return the future of a call. If the call hangs, the test can still fail and end."""
    future = Future()

    def call():
        try:
            future.set_result(function(*arguments, **options))
        except Exception as error:
            future.set_exception(error)

    threading.Thread(target=call, daemon=True).start()
    return future


def logged_errors(caplog):
    return [record.exc_info[0] for record in caplog.records if record.exc_info]


@pytest.fixture
def pause(monkeypatch):
    """Return the mock that replaces the thread's pause after an error."""
    monkeypatch.setattr(threaded, "time", mock.Mock())
    return threaded.time.sleep


@pytest.fixture
def locks(address, monkeypatch, pause):
    """Return a connected client whose own thread takes every step, and does not wake when idle."""
    monkeypatch.setattr(ThreadEngine, "_finish_directly", lambda *_: False)
    monkeypatch.setattr(engine, "_MAX_SLEEP", LONG)
    with Client(address, ping_interval=LONG) as client:
        until(lambda: len(client._runner().core.router.usable) == 2)
        yield client


@pytest.mark.parametrize("keys", [["k"], ["k", "l"]], ids=["one key", "two keys"])
@pytest.mark.parametrize(
    ("owner", "name"), [(Express, "start"), (Channel, "ready"), (ThreadEngine, "_wake")]
)
def test_an_acquire_succeeds_although_a_step_runs_out_of_memory(
    locks, monkeypatch, keys, owner, name
):
    fail_once(monkeypatch, owner, name)
    lock = in_thread(locks.acquire_all, keys).result(PATIENCE)
    assert {key: locks.query(key).token for key in keys} == lock.tokens


@pytest.mark.parametrize(
    ("owner", "name"),
    [
        (Acquire, "_granted"),
        (AcquireAll, "_after"),
        (AcquireAll, "_acquired"),
        (AcquireAll, "_succeed"),
    ],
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


def test_an_acquire_whose_grant_cannot_be_reported_fails_and_leaves_no_key(locks, monkeypatch):
    fail_once(monkeypatch, Acquire, "report")
    with pytest.raises(Unavailable, match="unexpected error"):
        in_thread(locks.acquire, "k", lease=LONG).result(PATIENCE)
    until(lambda: not locks.holder("k"))


def test_a_query_whose_reply_cannot_be_read_is_repeated(locks, monkeypatch):
    fail_once(monkeypatch, Channel, "ready")
    assert in_thread(locks.query, "k").result(PATIENCE).token == 0


def test_a_release_with_nothing_to_send_returns_although_its_report_fails(locks, monkeypatch):
    lock = locks.acquire_all(["k", "l"])
    lock.detach()
    fail_once(monkeypatch, ReleaseAll, "report")
    with pytest.raises(LockReleased, match="detached"):
        in_thread(lock.release).result(PATIENCE)


@pytest.mark.parametrize("error", [MemoryError, SystemExit])
def test_an_error_is_logged_once_after_a_pause_and_spares_later_calls(
    locks, monkeypatch, pause, caplog, error
):
    fail_once(monkeypatch, Express, "start", error=error)
    in_thread(locks.acquire, "k", lease=LONG).result(PATIENCE)
    with pytest.raises(LockTimeout):  # A rescue would fail it while it asks for the holder.
        locks.acquire("k", wait=0)
    assert logged_errors(caplog) == [error]
    pause.assert_called_once_with(0.2)


def test_after_its_pause_the_thread_recovers_and_restarts_a_call_without_sleeping(
    locks, monkeypatch, pause
):
    selector = locks._runner().selector
    monkeypatch.setattr(selector, "select", mock.Mock(wraps=selector.select))
    pause.side_effect = lambda _: selector.select.reset_mock()
    fail_once(monkeypatch, Express, "start")
    in_thread(locks.query, "k").result(PATIENCE)
    assert selector.select.call_args_list[:2] == [mock.call(0), mock.call(0)]


def test_a_call_that_arrives_during_a_rescue_causes_no_second_error(locks, monkeypatch, caplog):
    arrivals = []

    def let_a_call_arrive(_):
        if not arrivals:
            arrivals.append(in_thread(locks.query, "k"))
            until(lambda: locks._runner()._queue)
        return True

    monkeypatch.setattr(Acquire, "can_resume", let_a_call_arrive)
    fail_once(monkeypatch, Express, "start")
    in_thread(locks.acquire, "k").result(PATIENCE)
    arrivals[0].result(PATIENCE)
    assert logged_errors(caplog) == [MemoryError]


def test_a_waiting_acquire_fails_if_the_shutdown_runs_out_of_memory(locks, rival, monkeypatch):
    rival.acquire("k", lease=LONG)
    waiting = in_thread(locks.acquire, "k", wait=LONG)
    until(lambda: rival.query("k").waiters)
    fail_once(monkeypatch, Acquire, "fail")
    runner = locks._runner()
    runner.post(runner.core.shut_down)
    with pytest.raises(Unavailable, match="unexpected error"):
        waiting.result(PATIENCE)


def test_an_error_after_a_fork_ends_the_copy_of_the_thread_silently(locks, pause, caplog):
    runner = locks._runner()

    def fork():  # Under gevent, the thread goes on in the child, whose sockets are closed.
        runner._pid = 0
        runner.forked()
        raise OSError("bad file descriptor")

    runner.post(fork)
    until(lambda: not runner._thread.is_alive())
    assert not logged_errors(caplog)
    pause.assert_not_called()


def test_the_main_thread_finds_its_outcome_although_nothing_wakes_it(locks, monkeypatch):
    monkeypatch.setattr(threaded, "SIGNAL_CHECK", 0.001)
    monkeypatch.setattr(ThreadEngine, "_wake", lambda *_: None)
    assert locks.acquire("k").held
