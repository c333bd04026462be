"""The parts of `with` blocks and decorators that are the same with and without asyncio."""

from __future__ import annotations

import inspect
from collections.abc import Callable
from contextlib import AsyncContextDecorator, ContextDecorator
from typing import Generic, TypeVar

from ._base import BaseLock
from ._core.acquire import Acquisition
from ._core.release import ReleaseHold
from ._errors import ClientClosed, LockLost
from ._io.runner import Runner

L = TypeVar("L", bound=BaseLock)

# These errors of a release mean that the work may have run without the lock. After any other, the
# client goes on trying or logs the failure.
ENDED_EARLY = (LockLost, ClientClosed)


class Visit(Generic[L]):
    """One pass of a thread or task through a scope."""

    lock: L
    left = False
    interrupted = False  # The scope has cancelled the task.
    earlier_cancellations = 0

    def __init__(self, visitor: object, runner: Runner, acquisition: Acquisition) -> None:
        self.visitor = visitor
        self.runner = runner
        self.acquisition = acquisition

    def release_soon(self) -> None:
        """Release the keys without waiting."""
        self.left = True
        for hold in self.acquisition.holds:
            self.runner.post(ReleaseHold(hold).start)


class BaseScope(Generic[L]):
    """Tracks the visits, because threads or tasks may share a scope like a threading.Lock."""

    def __init__(self, kind: type[L], prepare: Callable[[], tuple[Runner, Acquisition]]) -> None:
        """Only a client creates scopes."""
        self._kind = kind
        self._prepare = prepare
        self._visits: list[Visit[L]] = []

    def _visit_of(self, visitor: object) -> Visit[L]:
        visits = self._visits[::-1]
        for visit in visits:
            if visit.visitor == visitor:
                return visit
        inside = [visit for visit in visits if hasattr(visit, "lock") and not visit.left]
        if len(inside) == 1:  # Frameworks may enter and leave in different threads or tasks.
            return inside[0]
        raise RuntimeError("this thread or task has not entered the lock's scope")

    def __del__(self) -> None:
        # A signal can strike at the very edge of a block, where Python skips the exit code.
        for visit in getattr(self, "_visits", ()):
            visit.release_soon()


def is_async(function: object) -> bool:
    """Report whether a function to decorate is a coroutine function. Reject unsuitable ones."""
    if not callable(function) or isinstance(function, (type, staticmethod)):
        raise TypeError(f"cannot lock {function!r}; put the decorator directly above a def")
    forms = (function, type(function).__call__)
    if any(inspect.isgeneratorfunction(f) or inspect.isasyncgenfunction(f) for f in forms):
        raise TypeError(
            f"{function!r} is a generator, whose body would run after the release; "
            "write a with block inside it"
        )
    return any(map(inspect.iscoroutinefunction, forms))


def reject_deferred(result: object) -> None:
    """Reject the result of a wrapper that hid a coroutine function or a generator."""
    if isinstance(result, (ContextDecorator, AsyncContextDecorator)):
        result = getattr(result, "gen", None)  # the generator of a @contextmanager
    if inspect.iscoroutine(result) or inspect.isgenerator(result):
        result.close()
    elif not inspect.isasyncgen(result):
        return
    raise TypeError(
        f"the locked function returned {result!r}, whose body would run after the release; "
        "write a with block inside that body"
    )
