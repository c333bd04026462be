"""Cancelling the body of an `async with` block whose lock has ended."""

import asyncio
import gc
import inspect
import sys
import threading
import traceback
from collections.abc import Callable, Iterator
from contextlib import suppress
from contextvars import Context
from types import FrameType
from typing import Any

from ._core.caller import Block

_RECHECK = 0.02  # A generator gives no sign when it resumes, nor an abandoned thread when it ends.
_AWAITING = inspect.CO_ASYNC_GENERATOR | inspect.CO_COROUTINE
_THREADLESS = (
    "asyncio.locks",
    "asyncio.queues",
    "asyncio.selector_events",
    "asyncio.streams",
    "caddylock.aio",
)
_ANYIO = "anyio._backends._asyncio"
_POOLS = ("concurrent.futures.thread", "concurrent.futures.process", _ANYIO)


class TaskBlock(Block):
    """A block in a task.

    A block in an asynchronous generator is interrupted only while a task waits inside that
    generator. At other times the cancellation would hit its consumer, and never reach the block.
    """

    def __init__(self, frame: FrameType, task: Any, loop: asyncio.AbstractEventLoop) -> None:
        self.thread = threading.get_ident()
        self._task: asyncio.Task[Any] | None = task
        self.task = task
        self._loop = loop
        self._generator = _enclosing_generator(frame)
        self._earlier_cancellations = _cancellations(task)
        self._interrupted = self._left = False
        self.interrupted_in: FrameType | None = None

    def lock_ended(self) -> None:
        """Interrupt the body soon. Any thread may call this."""
        with suppress(RuntimeError):  # The loop has closed.
            self._loop.call_soon_threadsafe(self.interrupt)

    def interrupt(self) -> None:
        """Cancel the body once, unless it has ended."""
        if self._left or self._interrupted:
            return
        if frame := self._generator:
            self._task = next((t for t in asyncio.all_tasks() if frame in _frames(t)), None)
            self._earlier_cancellations = _cancellations(self._task)
        if self._task:
            self.interrupted_in = next(reversed(_frames(self._task)), None)
            self._interrupted = self._task.cancel()
        elif frame:
            self._loop.call_later(_RECHECK, self.interrupt)

    def leave(self) -> bool:
        """Withdraw the interrupt. Report whether it was the task's only cancellation."""
        interrupted, self._interrupted = self._interrupted, False
        self._left, self._generator, self.task = True, None, None
        if interrupted and self._task:
            if sys.version_info >= (3, 11):
                return self._task.uncancel() <= self._earlier_cancellations
        return interrupted


def unfinished_awaits(block: Block | None, error: BaseException | None) -> set[FrameType]:
    """Return the frames whose await was cancelled, and whose work may go on in a thread."""
    frames = set(_cancelled_frames(error))
    if not frames and block and block.interrupted_in:
        frames = {block.interrupted_in}  # The body has swallowed the cancellation.
    frames = {frame for frame in frames if not _only_waits(frame)}
    return frames if frames and any(map(_works_for_pool, sys._current_frames().values())) else set()


def _works_for_pool(innermost: FrameType) -> bool:
    """Report whether a thread runs a job of an executor or of anyio, or manages a process pool."""
    callee = None
    for frame, _ in traceback.walk_stack(innermost):
        if frame.f_code.co_name == "run" and _module(frame) in _POOLS:
            is_idle = _module(frame) == _ANYIO and callee == "queue"
            return not is_idle
        callee = _module(frame)
    return False


def _cancelled_frames(error: BaseException | None) -> Iterator[FrameType]:
    """Follow the causes, because timeouts and inner blocks replace a cancellation."""
    seen: set[int] = set()
    while error and id(error) not in seen:
        seen.add(id(error))
        if isinstance(error, asyncio.CancelledError):
            frames = [frame for frame, _ in traceback.walk_tb(error.__traceback__)]
            yield from frames[-1:]
            yield from (frame for frame in frames if _module(frame) == "asyncio.taskgroups")
        error = error.__cause__ or error.__context__


def _module(frame: FrameType) -> object:
    return frame.f_globals.get("__name__")


def _only_waits(frame: FrameType) -> bool:
    if _module(frame) == "asyncio.tasks":
        return frame.f_code.co_name in ("sleep", "__sleep0")
    return _module(frame) in _THREADLESS


def thread_context(frames: set[FrameType]) -> Context | None:
    """Return the context of the thread, if the only frame is that of `asyncio.to_thread`."""
    if [frame.f_code for frame in frames] != [asyncio.to_thread.__code__]:
        return None
    return next((v for f in frames for v in f.f_locals.values() if isinstance(v, Context)), None)


def after_thread(context: Context, callback: Callable[[], object]) -> None:
    """Call back when no thread runs in a context any more."""

    def look() -> None:
        with suppress(RuntimeError):  # The thread is still inside.
            context.run(int)
            callback()
            return
        after_thread(context, callback)

    asyncio.get_running_loop().call_later(_RECHECK, look)


def _cancellations(task: "asyncio.Task[Any] | None") -> int:
    if sys.version_info >= (3, 11) and task:
        return task.cancelling()
    return 0


def _enclosing_generator(frame: FrameType) -> FrameType | None:
    """Return the innermost asynchronous generator that is not a context manager.

    A context manager passes the exceptions of its body on to the block, so it needs no care.
    """
    while (flags := frame.f_code.co_flags) & _AWAITING and (outer := frame.f_back):
        if flags & inspect.CO_ASYNC_GENERATOR and outer.f_code.co_name != "__aenter__":
            return frame
        frame = outer
    return None


def _frames(task: "asyncio.Task[Any]") -> list[FrameType]:
    """Return the frames that a task waits in, from the outermost to the innermost."""
    frames: list[FrameType | None] = []
    awaited: object = task.get_coro()
    while awaited is not None:
        frames += [getattr(awaited, name, None) for name in ("cr_frame", "ag_frame", "gi_frame")]
        awaited = _awaited_by(awaited)
    return [frame for frame in frames if frame]


def _awaited_by(awaitable: object) -> object:
    for name in ("cr_await", "ag_await", "gi_yieldfrom"):
        if hasattr(awaitable, name):
            return getattr(awaitable, name)
    # The result of anext has no attribute that leads to its generator.
    parts = gc.get_referents(awaitable)
    return next((p for p in parts if inspect.isasyncgen(p) or hasattr(p, "send")), None)
