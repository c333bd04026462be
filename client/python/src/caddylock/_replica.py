"""One replica of a spread.

A replica is a member of its group while it holds the shared key that names its list. It polls
its rank among the holders, which gives its share of the keys. For each key of its share it runs
a taker, which waits for any free key, works on it, releases it and ends. Exclusion comes from the
takers' locks alone, so an outdated share can make the load uneven, but never gives two holders.

A key is stuck if a taker has given it back because earlier work on it still runs. The shares add up
to the number of keys, so no other replica has room for it. The replica therefore steps aside: it
leaves the group, which enlarges the other shares, and keeps its own share outside. It reports the
key only after it has left, because the error handler may be slow.
"""

from __future__ import annotations

import asyncio
import contextvars
import logging
import sys
import threading
from collections.abc import Awaitable, Callable, Coroutine, Generator
from contextlib import contextmanager, suppress
from math import inf
from typing import Any, Generic, TypeVar

from . import aio
from ._arguments import encode_key
from ._cancellation import Cancellation
from ._core.queries import Rank
from ._errors import AcquireCancelled, ClientClosed, LockError, Refused
from ._io.looped import start
from ._logging import reporting, unprotected
from ._sync import Client, Lock, _run_until_cancelled
from .election import (
    AsyncElection,
    AsyncTerm,
    Election,
    Term,
    _BaseElection,
    _can_pass,
    _setting_on,
)

_E = TypeVar("_E", Election, AsyncElection)

_log = logging.getLogger("caddylock")
# The spreads whose replicas have called the running code. A task inherits it from its creator.
_enclosing: contextvars.ContextVar[tuple[object, ...]] = contextvars.ContextVar(
    "caddylock.spreads", default=()
)


def is_inside(spread: object) -> bool:
    """Report whether a replica of the spread waits for the running code."""
    return spread in _enclosing.get()


class _ServersTooOld(LockError):
    """A server has ignored the question for a rank."""


class _Taker:
    """One attempt to get any key and to work on it."""

    lock: Lock | aio.Lock | None = None  # from the start of the work
    failure: Exception | None = None  # of the work
    stuck = False  # A later taker has had to give the key back.
    reported_stuck = False

    def __init__(self) -> None:
        self.stop = Cancellation()

    def is_lost(self) -> bool:
        """Report whether the client has told the work to stop, after a loss or a `close`."""
        return bool(self.lock and self.lock._taken_away())

    def dismiss(self) -> None:
        """Tell the taker to end, unless it was told before."""
        if not self.stop.cancelled:
            self.stop.cancel()


class _Replica(Generic[_E]):
    """One `run` or `start`. Only its poll changes the share and starts takers."""

    _member: Lock | aio.Lock  # the latest membership, with whose token the replica polls

    def __init__(
        self,
        spread: _BaseElection[Any, Any],
        keys: tuple[str, ...],
        kind: type[_E],
        background: bool,
    ) -> None:
        self._spread = spread
        self._keys = keys
        self._background = background
        self._membership: _E = kind(
            spread._locks, spread._key, interval=spread._interval, on_error=self._report
        )
        self._membership._options = {**spread._options, "shared": True}
        self._stop = self._membership._stop = Cancellation()
        self._failure: BaseException | None = None  # the first that has ended the replica
        self._share = 0
        self._answered = False  # Some poll has had a rank, even 0.
        # How the last poll failed, so that an outage or a rollback is reported only once.
        self._poll_failure: tuple[type, str] | None = None
        self._reporting = threading.RLock()  # The calls of the error handler take turns.
        self._takers: list[_Taker] = []
        self._working: dict[str, _Taker] = {}  # by key, also after a loss

    def _start_taker(self, taker: _Taker) -> None:
        raise NotImplementedError

    def _end(self, failure: BaseException | None = None) -> None:
        """Tell the membership and all takers to end."""
        if self._failure is None:
            self._failure = failure
        if not self._stop.cancelled:
            self._stop.cancel()

    @contextmanager
    def _serving(self) -> Generator[None, None, None]:
        """Surround the membership and the wait for the takers. Raise what has ended the replica."""
        spread = self._spread
        mark = _enclosing.set((*_enclosing.get(), spread))
        # A taker that inherited the membership's block would be cut short by the loss of that lock.
        self._context = contextvars.copy_context()
        try:
            with spread._stop._calling(self._end):
                yield
            failure = self._failure
            on_error = spread._on_error if self._background else None
            if on_error and isinstance(failure, Refused | _ServersTooOld):
                on_error(failure)
        finally:
            with suppress(ValueError):  # The garbage collector runs in another context.
                _enclosing.reset(mark)
        if self._failure is not None:
            raise self._failure

    def _report(
        self, error: Exception, failed_key: str | None = None, log: logging.Logger = _log
    ) -> None:
        """Pass on an error that the replica outlives. `failed_key` is the key of failed work."""
        if handler := self._spread._on_error:
            try:
                with self._reporting:
                    handler(error)
            except Exception as failure:
                self._end(failure)
        elif failed_key:
            with reporting():
                log.error("the work on %r failed", failed_key, exc_info=error)
        else:
            with reporting():
                log.warning(
                    "the spread for %r goes on after an error: %s", self._spread._key, error
                )

    def _new_poll(self) -> Rank:
        member = self._member
        return Rank(member._runner.core, encode_key(member.key), member.token)

    def _polled(self, poll: Rank) -> None:
        """Take the share from a poll that has ended, and match the takers to it."""
        if self._stop.cancelled or isinstance(poll.error, ClientClosed):
            return

        if place := poll.place():
            rank, members = place
            self._answered, self._poll_failure = True, None
            if rank:
                self._share = (len(self._keys) + members - rank) // members
        elif not self._answered and not (poll.error and _can_pass(poll.error)):
            self._end(_without_rank(poll))
            return
        else:
            error = _without_rank(poll)
            failure = type(error), getattr(error, "code", "")
            if failure != self._poll_failure:
                self._report(error)
            self._poll_failure = failure
        self._match_share()

    def _stuck(self) -> dict[str, _Taker]:
        return {key: taker for key, taker in self._working.copy().items() if taker.stuck}

    def _must_join_again(self, poll: Rank) -> bool:
        """Report whether a replica that has stepped aside has no reason left to stay outside.

        Without a member, nobody would take the keys beyond its share. After a lasting refusal, it
        could not learn whether a member is left.
        """
        is_refused = poll.error is not None and not _can_pass(poll.error)
        return not self._stuck() or poll.place() == (0, 0) or is_refused

    def _report_stuck_keys(self) -> None:
        """Report each key once for as long as it is stuck."""
        for key, taker in self._stuck().items():
            if not taker.reported_stuck and not self._stop.cancelled:
                taker.reported_stuck = True
                problem = f"the work on {key!r} has lost its lock but still runs"
                remedy = "the replica steps aside for any other until that work returns"
                self._report(LockError(f"{problem}, so {remedy}"), log=unprotected)

    def _match_share(self) -> None:
        share = self._share
        self._takers = [t for t in self._takers if not t.stop.cancelled and not t.is_lost()]
        # The sort is stable, so the takers that have waited longest keep their places.
        self._takers.sort(key=lambda taker: taker.lock.token if taker.lock else inf)
        for taker in self._takers[share:]:
            taker.dismiss()
        for _ in range(share - len(self._takers)):
            self._takers.append(_Taker())
            self._start_taker(self._takers[-1])

    @contextmanager
    def _taking(self, taker: _Taker) -> Generator[None, None, None]:
        """Surround the block of a taker, and handle its errors."""
        try:
            with self._stop._calling(taker.dismiss):
                yield
        except Exception as error:
            if error is taker.failure or isinstance(error, AcquireCancelled):
                pass
            elif _can_pass(error):
                self._report(error)
            else:
                self._end(error)
        finally:
            taker.dismiss()  # The next poll replaces it.
            if taker.lock and taker.failure:  # A cancellation of the release may have replaced it.
                _note_key(taker.failure, taker.lock.key)
                self._report(taker.failure, taker.lock.key)

    @contextmanager
    def _claiming(self, taker: _Taker, lock: Lock | aio.Lock) -> Generator[bool, None, None]:
        """Surround the work, and yield whether it may begin.

        After a loss the key is free at the server, while this replica's work on it may still run.
        """
        worker = self._working.setdefault(lock.key, taker)
        if worker is not taker:
            worker.stuck = True
            yield False
            return
        try:
            taker.lock = lock
            yield True
        except Exception as error:
            taker.failure = error
            raise
        finally:
            del self._working[lock.key]


def _note_key(error: Exception, key: str) -> None:
    """Make the traceback of failed work name its key."""
    note = f"in the work on {key!r}"
    if sys.version_info >= (3, 11) and note not in getattr(error, "__notes__", ()):
        error.add_note(note)


def _shows_peer(poll: Rank) -> bool:
    rank, members = poll.place() or (0, 0)
    return rank > 0 and members > 1


def _without_rank(poll: Rank) -> Exception:
    """Return why a poll has no rank, with advice if a later poll would fail too."""
    error = poll.error
    if not error:
        advice = "the lock servers are too old for a spread; upgrade the servers"
        return _ServersTooOld(f"{poll.action()}: {advice}")
    if isinstance(error, Refused) and not _can_pass(error):
        advice = 'a spread needs the right "query" there, or else upgrade the servers'
        return Refused(f"{error}; {advice}", error.code)
    return error


class ThreadReplica(_Replica[Election]):
    """Polls in the thread of `run`, and has a thread for each taker."""

    def __init__(
        self,
        spread: _BaseElection[Client, Any],
        keys: tuple[str, ...],
        work: Callable[[Term], object],
        background: bool,
    ) -> None:
        super().__init__(spread, keys, Election, background)
        self._locks, self._work = spread._locks, work
        self._threads: list[threading.Thread] = []

    def run(self) -> None:
        with self._serving():
            try:
                while not self._stop.cancelled:
                    self._membership.run(self._follow_rank)
                    self._stay_outside()
            except Exception as error:
                self._end(error)
            finally:
                self._end()
                for thread in self._live_threads():
                    thread.join()

    def _follow_rank(self, membership: Term) -> None:
        self._member = membership._lock
        while membership.held:
            if not _shows_peer(self._poll()):
                self._report_stuck_keys()
            elif self._stuck():
                return
            membership.ended.wait(self._spread._interval)

    def _stay_outside(self) -> None:
        while not self._stop.cancelled:
            self._report_stuck_keys()
            with _setting_on(self._stop, stopped := threading.Event()):
                stopped.wait(self._spread._interval)
            if self._stop.cancelled or self._must_join_again(self._poll()):
                return

    def _poll(self) -> Rank:
        poll = self._new_poll()
        _run_until_cancelled(self._member._runner, poll, self._stop)
        self._polled(poll)
        return poll

    def _start_taker(self, taker: _Taker) -> None:
        run = self._context.copy().run
        thread = threading.Thread(
            target=run, args=[self._take, taker], name="caddylock-taker", daemon=True
        )
        self._threads = [*self._live_threads(), thread]
        thread.start()

    def _live_threads(self) -> list[threading.Thread]:
        return [thread for thread in self._threads if thread.is_alive()]

    def _take(self, taker: _Taker) -> None:
        spread = self._spread
        try:
            with (
                self._taking(taker),
                self._locks.lock_any(self._keys, cancel=taker.stop, **spread._options) as lock,
                self._claiming(taker, lock) as may_begin,
            ):
                if may_begin:
                    Term(lock, taker.stop)._serve(self._work)
        except BaseException as error:  # SystemExit would end only this thread, in silence.
            self._end(error)


class TaskReplica(_Replica[AsyncElection]):
    """Has a task for the membership, and one for each taker."""

    def __init__(
        self,
        spread: _BaseElection[aio.Client, Any],
        keys: tuple[str, ...],
        work: Callable[[AsyncTerm], Awaitable[object]],
        background: bool,
    ) -> None:
        super().__init__(spread, keys, AsyncElection, background)
        self._locks, self._work = spread._locks, work
        # At its end, `asyncio.run` cancels every task, and so also each taker. Only that reaches
        # this future, through a task that nothing but the replica knows.
        self._canary: asyncio.Future[None] = asyncio.Future()
        self._tasks: set[asyncio.Task[None]] = set()

    async def run(self) -> None:
        with self._serving():
            self._add_task(self._await_canary())
            try:
                while not self._stop.cancelled:
                    await self._membership.run(self._follow_rank)
                    await self._until_stopped(self._stay_outside)
            except Exception as error:
                self._end(error)
            finally:
                self._end()
                if not self._canary.done():
                    self._canary.set_result(None)
                await self._wait_for_tasks()

    async def _await_canary(self) -> None:
        await self._canary

    def _add_task(self, coroutine: Coroutine[object, object, None]) -> None:
        task = asyncio.create_task(coroutine, name="caddylock-taker")
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

    async def _wait_for_tasks(self) -> None:
        """Wait also through further cancellations, and then raise one of them."""
        cancellation = None
        while self._tasks:
            try:
                await asyncio.wait(self._tasks)
            except asyncio.CancelledError as error:
                cancellation = error
        if cancellation:
            raise cancellation

    async def _follow_rank(self, membership: AsyncTerm) -> None:
        self._member = membership._lock
        while membership.held:
            if not _shows_peer(await self._poll()):
                self._report_stuck_keys()
            elif self._stuck():
                # If the error handler has ended the replica, a cancellation is due. It must reach
                # this task here, and not in the release.
                await asyncio.sleep(0)
                return
            await asyncio.sleep(self._spread._interval)

    async def _until_stopped(self, step: Callable[[], Coroutine[object, object, None]]) -> None:
        """Run a step in a private task, which a stop cancels. No work of the user may run there."""
        if self._stop.cancelled:
            return
        task = asyncio.create_task(step(), name="caddylock-spread")
        try:
            with self._stop._calling(task.cancel):
                await task
        except asyncio.CancelledError:
            if not self._stop.cancelled:
                raise

    async def _stay_outside(self) -> None:
        while True:
            self._report_stuck_keys()
            await asyncio.sleep(self._spread._interval)
            if self._must_join_again(await self._poll()):
                return

    async def _poll(self) -> Rank:
        poll, runner = self._new_poll(), self._member._runner
        try:
            await start(runner, poll)
        except asyncio.CancelledError:
            runner.post(poll.end)
            raise
        self._polled(poll)
        return poll

    def _start_taker(self, taker: _Taker) -> None:
        self._context.run(self._add_task, self._take(taker))

    async def _take(self, taker: _Taker) -> None:
        task, spread = asyncio.current_task(), self._spread

        def cancel_once() -> None:
            # A second cancellation would cut the cleanup of the work short.
            if task and not taker.is_lost() and not self._canary.cancelled():
                task.cancel()

        with self._taking(taker), taker.stop._calling(cancel_once):
            async with self._locks.lock_any(self._keys, **spread._options) as lock:
                with self._claiming(taker, lock) as may_begin:
                    if may_begin:
                        await self._serve(taker, lock)

    async def _serve(self, taker: _Taker, lock: aio.Lock) -> None:
        try:
            await self._work(AsyncTerm(lock, taker.stop))
        except asyncio.CancelledError as error:
            if taker.stop.cancelled or taker.is_lost() or self._canary.cancelled():
                lock._end_run(None)  # A handover is no failure, and a loss still counts as one.
                raise
            raise RuntimeError("the work awaited something that was cancelled") from error
