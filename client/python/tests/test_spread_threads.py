"""What only the spread for threads does."""

import queue
import signal
import sys
import threading

import pytest

from caddylock import ClientClosed, Refused, current_lock
from caddylock.election import Term
from caddylock.spread import Spread
from caddylock.testing import FakeServer
from replicas import Group, membership
from support import PATIENCE, run_program, until


@pytest.mark.parametrize("caller", ["the work", "the handler"])
def test_stop_from_within_the_replica_does_not_wait_for_itself(caller: str) -> None:
    locks, both = FakeServer().client(), threading.Barrier(2)
    spread = Spread(locks, "g", ["a", "b"], on_error=lambda _: spread.stop())

    def work(term: Term) -> None:
        both.wait(PATIENCE)
        if caller == "the handler":
            raise OSError
        spread.stop()

    assert spread.start(work).result(PATIENCE) is None
    assert not any(map(locks.holder, ["a", "b", membership("a", "b")]))


def test_stop_waits_for_all_work_and_ends_later_runs() -> None:
    locks, begun, ended = FakeServer().client(), queue.Queue(), []
    spread = Spread(locks, "g", (key for key in "ab"), interval=3600)

    def work(term: Term) -> None:
        begun.put(current_lock(term.key).token == term.token)
        term.ended.wait(PATIENCE)
        until(lambda: not locks.holder(membership("a", "b")))
        ended.append(term.key)

    spread.start(work)
    assert [begun.get(timeout=PATIENCE) for _ in "ab"] == [True, True]
    spread.stop()
    assert sorted(ended) == ["a", "b"]
    spread.run(pytest.fail)


def test_a_keyboard_interrupt_ends_the_run_after_its_work() -> None:
    locks, ended = FakeServer().client(), []

    def work(term: Term) -> None:
        signal.pthread_kill(threading.main_thread().ident, signal.SIGUSR1)
        ended.append(term.ended.wait(PATIENCE))

    previous = signal.signal(signal.SIGUSR1, signal.default_int_handler)
    try:
        with pytest.raises(KeyboardInterrupt):
            Spread(locks, "g", ["a"]).run(work)
    finally:
        signal.signal(signal.SIGUSR1, previous)
    assert (ended, locks.holder("a"), locks.holder(membership("a"))) == ([True], None, None)


def test_a_signal_handler_of_gevent_stops_the_run(address: str) -> None:
    program = """
        import gevent.monkey; gevent.monkey.patch_all()
        import os, signal
        from caddylock import Client
        from caddylock.spread import Spread

        def work(term):
            os.kill(os.getpid(), signal.SIGTERM)
            print(term.ended.wait())

        with Client.from_env() as locks:
            spread = Spread(locks, "g", ["a"])
            gevent.signal_handler(signal.SIGTERM, spread.stop)
            spread.run(work)
    """
    assert run_program(address, program) == "True\n"


def test_sys_exit_in_the_work_ends_the_replica_and_is_logged(
    caplog: pytest.LogCaptureFixture,
) -> None:
    spread = Spread(FakeServer().client(), "g", ["a"], on_error=pytest.fail)
    assert spread.start(lambda _: sys.exit(3)).exception(PATIENCE).code == 3
    assert caplog.messages == [f"this process has left the spread for {membership('a')!r}"]


def test_the_refusal_that_ends_a_start_goes_to_the_handler() -> None:
    errors: list[Exception] = []
    spread = Spread(FakeServer(max_lease=1).client(), "g", ["a"], on_error=errors.append)
    refusal = spread.start(pytest.fail).exception(PATIENCE)
    assert (type(refusal), errors) == (Refused, [refusal])


def test_a_start_at_servers_without_ranks_tells_the_handler() -> None:
    errors: list[Exception] = []
    group = Group("threads")
    group.answer_to_polls = b"W 1 1 0 -"
    spread = Spread(group.server.client(), "g", ["a"], on_error=errors.append)
    failure = spread.start(pytest.fail).exception(PATIENCE)
    assert ("upgrade the servers" in str(failure), errors) == (True, [failure])


def test_closing_the_client_ends_the_replica_and_its_work() -> None:
    server, begun = FakeServer(), threading.Event()
    locks = server.client()
    spread = Spread(locks, "g", ["a"], on_error=pytest.fail)
    outcome = spread.start(lambda term: (begun.set(), term.ended.wait(PATIENCE)))
    assert begun.wait(PATIENCE)
    locks.close()
    assert isinstance(outcome.exception(PATIENCE), ClientClosed)
    assert server.client().holder("a") is None
