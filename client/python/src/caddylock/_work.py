"""The work of an `async with` block, which can outlive the block.

A cancellation ends an await, and not the thread, process or query that was awaited. The client
knows two facts about such work: whether the client itself cancelled the block, and which jobs the
block gave to a thread or process pool. No event marks the end of a job whose await was cancelled,
so the client wraps the two public ways to a pool: the loop's `run_in_executor`, which
`asyncio.to_thread` uses, and anyio's `to_thread.run_sync`, which Starlette uses.
"""

from __future__ import annotations

import asyncio
import sys
from collections.abc import Callable
from concurrent.futures import Executor, Future
from contextlib import suppress
from contextvars import Context, ContextVar
from functools import cache, partial, wraps
from math import inf
from typing import Any, NamedTuple

# The work of the blocks around the running code. A task inherits it from its creator.
_enclosing: ContextVar[tuple[Work, ...]] = ContextVar("caddylock.work", default=())


class _Job(NamedTuple):
    """One function that was given to a pool."""

    awaited: asyncio.Future[Any]
    to_thread_of: object  # the task that awaits nothing but this job, if that is certain
    resumed: asyncio.Event  # It is set just before that task runs again.


class Work:
    """The work of one block. Create it in the block's context."""

    __slots__ = ("_clock", "_jobs", "_nested", "has_raised", "interrupted_at", "is_open")

    def __init__(self, loop: asyncio.AbstractEventLoop, clock: Callable[[], float]) -> None:
        self.is_open = True
        self.has_raised = False
        self.interrupted_at = -inf
        self._clock = clock
        self._jobs: dict[Future[Any], _Job] = {}  # by the future that ends when the job does

        outer = _open_work()
        self._nested = set(outer)  # the open blocks around this one and inside it
        for other in outer:
            other._nested.add(self)
        _enclosing.set((*outer, self))

        _Watcher.install(loop)
        _watch_anyio(sys.modules.get("anyio.to_thread"))

    def add(self, ended: Future[Any], job: _Job) -> None:
        """Count a job as part of the work until it has ended."""
        self._jobs[ended] = job
        ended.add_done_callback(self._jobs.pop)

    def interrupt(self, task: object) -> None:
        """Record that the client cancels a task, which cuts all its nested blocks short."""
        jobs = self._jobs.copy().values()
        if any(job.to_thread_of is task and not job.resumed.is_set() for job in jobs):
            return  # The end of that job is the end of the work.

        for work in (self, *self._nested):
            work.interrupted_at = work._clock()

    def close(self) -> None:
        """Record the end of the block."""
        self.is_open = False
        while self._nested:
            self._nested.pop()._nested.discard(self)

    def abandoned_job(self) -> Future[Any] | None:
        """Return the end of a job that a cancellation or an error has left running, if any."""
        cut_short = self.has_raised or self.interrupted_at > -inf
        for ended, job in self._jobs.copy().items():
            if not ended.done() and (job.awaited.cancelled() or cut_short):
                return ended
        return None

    def after_jobs(self, callback: Callable[[], object]) -> None:
        """Call back, in any thread, when no abandoned job runs any more."""
        ended = self.abandoned_job()
        if ended:
            ended.add_done_callback(lambda _: self.after_jobs(callback))
        else:
            callback()


def _open_work() -> list[Work]:
    return [work for work in _enclosing.get() if work.is_open]


class _Watcher:
    """A loop's `run_in_executor`, which also tells the enclosing blocks of each job."""

    def __init__(self, run: Callable[..., asyncio.Future[Any]]) -> None:
        self._run = run

    @classmethod
    def install(cls, loop: Any) -> None:
        if not isinstance(loop.run_in_executor, cls):
            with suppress(AttributeError):  # A loop that is written in C may be immutable.
                loop.run_in_executor = cls(loop.run_in_executor)

    def __call__(
        self, executor: Executor | None, func: Callable[..., object], *args: object
    ) -> asyncio.Future[Any]:
        enclosing = _open_work()
        if not enclosing:
            return self._run(executor, func, *args)

        ended: Future[Any]
        if executor is None:  # Only the loop knows its default executor, which has threads.
            ended = Future()
            awaited = self._run(None, _run_job, ended, func, *args)
            awaited.add_done_callback(lambda _: ended.cancel())  # It spares a running job.
        else:  # A process pool could not pickle a wrapped function.
            recorder = _Recorder(executor)
            awaited = self._run(recorder, func, *args)
            ended = recorder.submitted

        task = asyncio.current_task(awaited.get_loop()) if _is_from_to_thread(func) else None
        job = _Job(awaited, task, asyncio.Event())
        awaited.add_done_callback(lambda _: job.resumed.set())
        for work in enclosing:
            work.add(ended, job)
        return awaited


@cache
def _watch_anyio(to_thread: Any) -> None:
    """Make `run_sync` tell the enclosing blocks of each job, if the program has imported it."""
    run_sync = getattr(to_thread, "run_sync", None)
    if not run_sync:
        return

    @wraps(run_sync)
    async def watched(func: Callable[..., object], *args: object, **options: object) -> object:
        enclosing = _open_work()
        if not enclosing:
            return await run_sync(func, *args, **options)

        ended: Future[None] = Future()
        job = _Job(asyncio.Future(), None, asyncio.Event())
        for work in enclosing:
            work.add(ended, job)
        try:
            return await run_sync(_run_job, ended, func, *args, **options)
        finally:
            job.awaited.cancel()
            ended.cancel()  # It spares a running job.

    to_thread.run_sync = watched


def _run_job(ended: Future[None], function: Callable[..., object], *args: object) -> object:
    if not ended.set_running_or_notify_cancel():
        return None
    try:
        return function(*args)
    finally:
        ended.set_result(None)


def _is_from_to_thread(function: Any) -> bool:
    """Report whether a job has the form `partial(context.run, ...)`, which `to_thread` gives it."""
    method = getattr(function, "func", None)
    return isinstance(function, partial) and isinstance(getattr(method, "__self__", None), Context)


class _Recorder:
    """An executor for one job, which keeps the job's own future."""

    submitted: Future[Any]

    def __init__(self, executor: Executor) -> None:
        self._executor = executor

    def submit(self, function: Callable[..., object], *args: object) -> Future[Any]:
        self.submitted = self._executor.submit(function, *args)
        return self.submitted
