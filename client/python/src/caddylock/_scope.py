"""The parts of `with` blocks that are the same with and without asyncio.

Threads, tasks and generators may share a scope, and a framework may enter it on one thread and
leave it on another. So the thread does not say whose lock an exit must release. But `with` and
`ExitStack` fetch the exit method just before they enter, and each fetch here yields a method with
a `Visit` of its own, which the entry then fills.
"""

from __future__ import annotations

import functools
import sys
import threading
import weakref
from collections.abc import Callable
from contextlib import suppress
from contextvars import ContextVar, Token
from types import FrameType
from typing import Any, Generic, TypeVar, cast

from ._base import BaseLock, release_soon
from ._core.acquire import Acquisition
from ._core.caller import Block
from ._io.runner import Runner

L = TypeVar("L", bound=BaseLock)
_F = TypeVar("_F", bound=Callable[..., object])

Prepare = Callable[[], tuple[Runner, Acquisition]]

_latest = threading.local()  # `visit` is a weak reference to the thread's latest fetch.
_marker: ContextVar[None] = ContextVar("caddylock.marker")


class Visit:
    """One pass through a scope."""

    work: tuple[Runner, Acquisition] | None = None  # from the entry to the end of the exit
    lock: Any = None
    block: Block | None = None
    paired = False  # The exit method knows this visit.
    _mark: Token[None]
    _caller: FrameType

    def __init__(self, frame: FrameType, *, of_instance: bool = False) -> None:
        self.thread = threading.get_ident()
        self._code = frame.f_code
        self._line = frame.f_lineno if of_instance else None  # ExitStack asks the class.

    def belongs_to(self, frame: FrameType) -> bool:
        """Report whether the statement that fetched the exit is the one that enters in frame."""
        return self._code is frame.f_code and self._line in (None, frame.f_lineno)

    def mark(self, frame: FrameType) -> None:
        """Remember the caller and its context. Each thread, task and greenlet has its own."""
        self._mark, self._caller = _marker.set(None), _caller(frame)

    def began_here(self) -> bool:
        """Report whether the running context is the marked one."""
        with suppress(ValueError):
            _marker.reset(self._mark)
            self._mark = _marker.set(None)
            return True
        return False

    def ends_in(self, frame: FrameType) -> bool:
        """Report whether an exit in frame comes from the task or function call that entered.

        The thread alone proves nothing, because a pool runs anyone's exit on it.
        """
        in_task = self.block and self.block.task
        return self.began_here() and bool(in_task or self._caller is _caller(frame))

    def abandon(self) -> None:
        """End the visit and release its keys, without waiting."""
        if self.block:
            self.block.leave()
        if self.work:
            release_soon(*self.work, self.block)
        self.work = None

    def __del__(self) -> None:
        # A signal can strike at the very edge of a with statement, where Python skips the exit.
        # In the other forms, the work may outlive the exit method.
        if self.work and self._line:
            self.abandon()


def _caller(frame: FrameType) -> FrameType:
    """Skip the context managers that wrap a scope."""
    while frame.f_code.co_name in ("__enter__", "__exit__") and frame.f_back:
        frame = frame.f_back
    return frame


class _PairedExit:
    def __init__(self, method: Callable[..., object]) -> None:
        self._method = method

    def __get__(self, scope: object, kind: object = None) -> Callable[..., object]:
        visit = Visit(sys._getframe(1), of_instance=scope is not None)
        _latest.visit = weakref.ref(visit)
        bound = () if scope is None else (scope,)
        return functools.partial(self._method, *bound, _visit=visit)


def paired(method: _F) -> _F:
    """Make each fetch of an exit method pass it a new `_visit`."""
    return cast("_F", _PairedExit(method))


def claim_visit(frame: FrameType) -> Visit:
    """Return the visit for an entry that frame makes."""
    visit: Visit | None = vars(_latest).pop("visit", lambda: None)()
    if visit and visit.belongs_to(frame):
        visit.paired = True
        return visit
    return Visit(frame)


class BaseScope(Generic[L]):
    """Matches exits with entries. That takes work only for direct calls of the two methods."""

    def __init__(self, kind: type[L], prepare: Prepare) -> None:
        """Only a client creates scopes."""
        self._kind = kind
        self._prepare = prepare
        self._mutex = threading.RLock()
        self._unpaired: list[Visit] = []
        self._unmatched_exits = 0

    def _admit(self, visit: Visit, frame: FrameType) -> None:
        if visit.paired:
            return
        with self._mutex:
            if not self._unmatched_exits and any(other.began_here() for other in self._unpaired):
                raise RuntimeError(
                    "this thread or task has already entered the scope by a direct call, so an "
                    "exit could release the wrong lock; use a with statement, or call lock() anew"
                )
            visit.mark(frame)
            self._unpaired.append(visit)

    def _match(self, fetch: Visit | None, error: BaseException | None) -> Visit | None:
        """Return the visit that an exit ends, or None if that cannot be known."""
        if fetch and fetch.paired:
            return fetch
        with self._mutex:
            visits = self._unpaired.copy()
            if not visits:
                raise RuntimeError("this thread or task has not entered the lock's scope")
            frame = sys._getframe(2)  # the caller of the exit method
            fetched_here = fetch and fetch.thread == threading.get_ident()
            fits = [v for v in visits if len(visits) == 1 or (fetched_here and v.ends_in(frame))]
            own = fits[0] if len(fits) == 1 else None
            try:
                for visit in visits:
                    if visit.lock and not own and not error:
                        visit.lock._check_end()
            finally:
                self._count_exit(own)
            return own

    def _count_exit(self, visit: Visit | None) -> None:
        """Keep the locks of unmatched exits until every visit that they may belong to is over."""
        if visit:
            self._unpaired.remove(visit)
        else:
            self._unmatched_exits += 1
        if self._unmatched_exits == len(self._unpaired):
            self._unmatched_exits = 0
            while self._unpaired:
                self._unpaired.pop().abandon()
