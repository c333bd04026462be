"""A thread's wait for a loss, in virtual time, while the client does nothing to wake it."""

import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from caddylock import _sync
from caddylock.testing import FakeServer
from support import until

DAY = 86400


class Waiter:
    """Waits for an event. Each sleep moves the server's clock, and the client misses that."""

    def __init__(self, server):
        self.table = server._table

    def wait(self, event, timeout=None, meanwhile=lambda: None):
        """Return the result of the wait, and the length of each sleep."""
        sleeps, real_wait = [], threading.Event.wait

        def sleep(awaited, seconds=None):
            if awaited is not event:  # It belongs to another thread.
                return real_wait(awaited, seconds)
            assert 0 <= seconds <= threading.TIMEOUT_MAX
            assert len(sleeps) < 10, "the waiter polls"
            sleeps.append(round(seconds, 3))
            meanwhile()
            if not (told := threading.Event.is_set(event)):
                self.table.now += seconds
            return told

        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(threading.Event, "wait", sleep)
            patch.setattr(_sync, "_wait_clock", lambda: self.table.now)
            return event.wait(timeout), sleeps

    def skip(self, seconds):
        self.table.now += seconds


@pytest.fixture
def server():
    with FakeServer() as server:
        server.advance(1000)  # A clock at 0 would hide a mix-up of instants and durations.
        yield server


@pytest.fixture
def locks(server):
    with server.client() as locks:
        yield locks


@pytest.fixture
def waiter(server):
    return Waiter(server)


@pytest.mark.parametrize(
    ("options", "sleep"), [({}, 600.05), ({"margin": 100}, 500.05), ({"at_most": 30}, 30.05)]
)
def test_a_wait_sleeps_once_until_just_after_the_lock_ends(locks, waiter, options, sleep):
    lock = locks.acquire("k", lease=600, **options)
    assert waiter.wait(lock.lost) == (True, [sleep])


def test_a_wait_for_several_keys_ends_with_the_first_lease(server, locks, waiter):
    with server.client() as rival, ThreadPoolExecutor() as pool:
        rival.acquire("b", lease=100, renew=False)
        both = pool.submit(locks.acquire_all, ["a", "b"], lease=600, wait=600)
        until(lambda: rival.query("b").waiters)
        server.advance(100)
    assert waiter.wait(both.result().lost) == (True, [500.05])


@pytest.mark.parametrize(("timeout", "lost"), [(0, False), (599, False), (600.01, True)])
def test_a_wait_that_times_out_reports_whether_the_lease_has_ended(locks, waiter, timeout, lost):
    lock = locks.acquire("k", lease=600)
    assert waiter.wait(lock.lost, timeout) == (lost, [timeout])


def test_a_wait_after_the_end_of_the_lease_does_not_sleep(locks, waiter):
    lock = locks.acquire("k", lease=600)
    waiter.skip(600)
    assert waiter.wait(lock.lost) == (True, [])


@pytest.mark.parametrize("timeout", [None, 5])
def test_a_loss_that_the_client_reports_ends_the_wait(server, locks, waiter, timeout):
    lock = locks.acquire("k", lease=600)
    lost, sleeps = waiter.wait(lock.lost, timeout, meanwhile=lambda: server.lose("k"))
    assert (lost, len(sleeps)) == (True, 1)


@pytest.mark.parametrize("end", ["release", "detach"])
def test_a_wait_on_a_lock_that_was_given_up_wakes_daily_until_its_timeout(locks, waiter, end):
    lock = locks.acquire("k", lease=600)
    getattr(lock, end)()
    assert waiter.wait(lock.lost, 2 * DAY + 5) == (False, [DAY, DAY, 5])


def test_a_forked_copy_of_a_waiter_sleeps_beyond_the_lease(locks, waiter, monkeypatch):
    lock = locks.acquire("k", lease=600)

    def fork():
        monkeypatch.setattr(lock._runner, "forked", lambda: True)

    _, sleeps = waiter.wait(lock.lost, 1000, meanwhile=fork)
    assert sleeps == [600.05, 399.95]


def test_a_lease_that_only_seems_to_be_over_is_no_loss(waiter):
    # Another thread can release the lock between the waiter's two questions.
    event = _sync._LostEvent(is_lost=lambda: False, time_left=lambda: -1)
    assert waiter.wait(event, 0.12) == (False, [0.05, 0.05, 0.02])


@pytest.mark.parametrize(
    ("stop", "sleeps"), [(0, [10.05, 10.05, 4.9]), (2, [10.05, 10.05, 0.9]), (500, [10.05, 0])]
)
def test_the_timeout_of_a_wait_counts_a_stop_of_the_process(waiter, stop, sleeps):
    event = _sync._LostEvent(is_lost=lambda: False, time_left=lambda: 10)
    assert waiter.wait(event, 25, meanwhile=lambda: waiter.skip(stop)) == (False, sleeps)


def test_a_wait_times_out_although_the_fake_servers_clock_stands_still(locks, monkeypatch):
    monkeypatch.setattr(_sync, "_MAX_PAUSE", 0)  # Only the clock can end the wait.
    assert not locks.acquire("k").lost.wait(0.001)
