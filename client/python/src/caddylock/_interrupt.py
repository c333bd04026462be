"""Cancelling the body of an `async with` block whose lock has ended."""

import asyncio
import gc
import inspect
import sys
import threading
import traceback
from collections.abc import Callable
from contextlib import suppress
from contextvars import Context
from types import FrameType
from typing import Any

from ._core.caller import Block

_RECHECK = 0.02  # A generator gives no sign when it resumes, nor an abandoned thread when it ends.


class TaskBlock(Block):
    """A block in a task.

    A block in an asynchronous generator is interrupted only while a task waits inside that
    generator. At other times the cancellation would hit its consumer, and never reach the block.
    """

    def __init__(self, frame: FrameType) -> None:
        self._task = asyncio.current_task()
        super().__init__(threading.get_ident(), self._task)
        self.loop = asyncio.get_running_loop()
        self._generator = _enclosing_generator(frame)
        self._earlier_cancellations = _cancellations(self._task)
        self._interrupted = self._left = False

    def interrupt(self) -> None:
        """Cancel the body once, unless it has ended."""
        if self._left or self._interrupted:
            return
        if frame := self._generator:
            self._task = next((t for t in asyncio.all_tasks() if _waits_in(t, frame)), None)
            self._earlier_cancellations = _cancellations(self._task)
        if self._task:
            self._interrupted = self._task.cancel()
        elif frame:
            self.loop.call_later(_RECHECK, self.interrupt)

    def leave(self) -> bool:
        """Withdraw the interrupt. Report whether it was the task's only cancellation."""
        interrupted, self._interrupted = self._interrupted, False
        self._left, self._generator, self.task = True, None, None
        if sys.version_info >= (3, 11) and interrupted and self._task:
            return self._task.uncancel() <= self._earlier_cancellations
        return interrupted


def orphaned_thread(error: BaseException | None) -> Context | None:
    """Return the context of the `asyncio.to_thread` call that a cancellation has cut short."""
    error = error.__cause__ if isinstance(error, TimeoutError) else error  # from asyncio.timeout
    if isinstance(error, asyncio.CancelledError):
        for frame, _ in traceback.walk_tb(error.__traceback__):
            if frame.f_code is asyncio.to_thread.__code__:
                return next((v for v in frame.f_locals.values() if isinstance(v, Context)), None)
    return None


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
    while outer := frame.f_back:
        flags = frame.f_code.co_flags
        if flags & inspect.CO_ASYNC_GENERATOR and outer.f_code.co_name != "__aenter__":
            return frame
        if not flags & (inspect.CO_ASYNC_GENERATOR | inspect.CO_COROUTINE):
            break
        frame = outer
    return None


def _waits_in(task: "asyncio.Task[Any]", generator: FrameType) -> bool:
    awaited: object = task.get_coro()
    while awaited is not None and getattr(awaited, "ag_frame", None) is not generator:
        awaited = _awaited_by(awaited)
    return awaited is not None


def _awaited_by(awaitable: object) -> object:
    for name in ("cr_await", "ag_await", "gi_yieldfrom"):
        if hasattr(awaitable, name):
            return getattr(awaitable, name)
    # The result of anext has no attribute that leads to its generator.
    parts = gc.get_referents(awaitable)
    return next((p for p in parts if inspect.isasyncgen(p) or hasattr(p, "send")), None)
