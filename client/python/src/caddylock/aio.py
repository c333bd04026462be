"""The API for asyncio. The exceptions and option types are in `caddylock`."""

from __future__ import annotations

import asyncio
import functools
import sys
from collections.abc import Awaitable, Callable, Coroutine, Iterable
from contextlib import suppress
from contextvars import ContextVar
from typing import TYPE_CHECKING, Any, Literal, ParamSpec, TypeVar

from ._arguments import Duration, LockOptions, Terms, check_token, encode_key, encode_keys, seconds
from ._base import BaseClient, BaseLock, OneKey, raise_failure
from ._core.acquire import Acquisition
from ._core.core import Close
from ._core.operation import Group, Operation
from ._core.queries import Query, Who
from ._core.release import Release
from ._core.renewal import Renewal, RenewToken
from ._errors import LockError
from ._io.looped import new_engine, start
from ._io.runner import Runner
from ._scope import ENDED_EARLY, BaseScope, Visit, is_async
from ._state import Holder, Status

if TYPE_CHECKING:
    from typing_extensions import Self, Unpack

__all__ = ["Client", "Lock", "MultiLock", "Scope", "current_lock"]

_P = ParamSpec("_P")
_R = TypeVar("_R")
_O = TypeVar("_O", bound=Operation)
_L = TypeVar("_L", bound="_Handle")

# A cancelled task waits this long for its cleanup, which then continues in the background.
_CLEANUP_WAIT = 0.25


async def _run(runner: Runner, operation: _O) -> _O:
    await start(runner, operation)
    raise_failure(operation)
    return operation


async def _acquire(kind: type[_L], runner: Runner, acquisition: Acquisition) -> _L:
    try:
        await start(runner, acquisition)
        return kind(runner, acquisition)
    except asyncio.CancelledError:
        await start(runner, Group(runner.core, acquisition.withdraw, _CLEANUP_WAIT))
        raise
    except BaseException:
        if not acquisition.error:
            runner.post(acquisition.orphan)
        raise


class _LostEvent(asyncio.Event):
    def __init__(self, is_lost: Callable[[], bool]) -> None:
        super().__init__()
        self._is_lost = is_lost

    def is_set(self) -> bool:
        return super().is_set() or self._is_lost()

    async def wait(self) -> Literal[True]:
        return self.is_set() or await super().wait()


class _Handle(BaseLock):
    def __init__(self, runner: Runner, acquisition: Acquisition) -> None:
        """Only a client creates locks."""
        super().__init__(runner, acquisition)
        self._loop = asyncio.get_running_loop()

    def _on_loss(self, callback: Callable[[], object]) -> None:
        def notify() -> None:
            with suppress(RuntimeError):  # The loop has closed.
                self._loop.call_soon_threadsafe(callback)

        for hold in self._holds:
            hold.listen(notify)

    @functools.cached_property
    def lost(self) -> asyncio.Event:
        """An event that is set when the lock is lost, or released because the client closes."""
        event = _LostEvent(self._taken_away)
        self._on_loss(event.set)
        return event

    async def release(self) -> None:
        """Like `caddylock.Lock.release`. The release continues if the task is cancelled."""
        operation, parts = self._prepare_release()
        await _run(self._runner, operation)
        self._check_release(parts)

    async def _release_in_haste(self) -> None:
        operation, _ = self._prepare_release()
        await start(self._runner, Group(operation.core, lambda: [operation], _CLEANUP_WAIT))


class Lock(_Handle, OneKey):
    """An acquired lock. Any task may use it."""

    async def renew(self, lease: Duration | None = None) -> None:
        """Make the lease end `lease` from now. See `caddylock.Lock.renew`."""
        wanted = None if lease is None else seconds("lease", lease)
        self.check()
        await _run(self._runner, Renewal(self._holds[0], wanted))


class MultiLock(_Handle):
    """Several acquired keys. It is lost when one of them is. Release it even then."""


class Scope(BaseScope[_L]):
    """An asynchronous context manager and decorator that holds a lock. Tasks may share it."""

    async def __aenter__(self) -> _L:
        task = asyncio.current_task()
        visit: Visit[_L] = Visit(task, *self._prepare())
        visit.lock = await _acquire(self._kind, visit.runner, visit.acquisition)
        self._visits.append(visit)
        if task:
            if sys.version_info >= (3, 11):
                visit.earlier_cancellations = task.cancelling()
            visit.lock._on_loss(functools.partial(_interrupt, visit, task))
        return visit.lock

    async def __aexit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        try:
            task = asyncio.current_task()
        except RuntimeError:  # The task is being destroyed, and its loop has released the lock.
            return
        visit = self._visit_of(task)
        self._visits.remove(visit)
        visit.left = True
        cancelled = isinstance(error, asyncio.CancelledError)
        if visit.interrupted and _undo_interrupt(visit) and cancelled:
            error, cancelled = None, False
        try:
            if isinstance(error, GeneratorExit):  # A coroutine that is being closed cannot wait.
                visit.release_soon()
            elif cancelled:
                await visit.lock._release_in_haste()
            else:
                await visit.lock.release()
        except LockError as problem:
            if error is None and isinstance(problem, ENDED_EARLY):
                raise

    def __call__(
        self, function: Callable[_P, Awaitable[_R]]
    ) -> Callable[_P, Coroutine[Any, Any, _R]]:
        """Make each call of a coroutine function hold the lock, which `current_lock` returns."""
        if not is_async(function):
            raise TypeError(f"{function!r} is not an async def; lock it with caddylock.Client")

        @functools.wraps(function)
        async def locked(*args: _P.args, **kwargs: _P.kwargs) -> _R:
            async with Scope(self._kind, self._prepare) as lock:
                previous = _current.set(lock if isinstance(lock, Lock) else None)
                try:
                    return await function(*args, **kwargs)
                finally:
                    with suppress(ValueError):  # The garbage collector runs in another context.
                        _current.reset(previous)

        return locked


def _interrupt(visit: Visit[_L], task: asyncio.Task[Any]) -> None:
    if not visit.left and not visit.interrupted:
        visit.interrupted = task.cancel()


def _undo_interrupt(visit: Visit[_L]) -> bool:
    """Withdraw the scope's cancellation of its task, and report whether it was the only one."""
    if sys.version_info >= (3, 11):
        task: Any = visit.visitor
        return bool(task.uncancel() <= visit.earlier_cancellations)
    return True


_current: ContextVar[Lock | None] = ContextVar("caddylock.aio.current_lock", default=None)


def current_lock() -> Lock:
    """Return the lock of the innermost running coroutine that `Client.lock` decorates."""
    if lock := _current.get():
        return lock
    raise RuntimeError("current_lock works only in a coroutine decorated with @client.lock(...)")


class Client(BaseClient):
    """`caddylock.Client` for asyncio.

    It may be created outside an event loop. Each loop that uses it gets its own connections, and
    a loop that closes releases its locks.
    """

    def _place(self) -> object:
        return asyncio.get_running_loop()

    def _new_runner(self) -> Runner:
        return new_engine(self._settings)

    def lock(self, key: str, **options: Unpack[LockOptions]) -> Scope[Lock]:
        """Return an `async with` scope and decorator that acquires and releases the key.

        Entering fails like `acquire`. A loss cancels the body, as `asyncio.timeout` does, and the
        block then raises `LockLost`.
        """
        return Scope(Lock, functools.partial(self._prepare, [encode_key(key)], Terms(options)))

    def lock_all(self, keys: Iterable[str], **options: Unpack[LockOptions]) -> Scope[MultiLock]:
        """Like `lock`, for several keys. See `acquire_all`."""
        return Scope(MultiLock, functools.partial(self._prepare, encode_keys(keys), Terms(options)))

    async def acquire(self, key: str, **options: Unpack[LockOptions]) -> Lock:
        """Wait for the key and return its lock, which renews itself. See `LockOptions`.

        Raises `LockTimeout` if the key is not granted within `wait`. Cancelling the task withdraws
        the acquire. Locks are not reentrant.
        """
        return await _acquire(Lock, *self._prepare([encode_key(key)], Terms(options)))

    async def acquire_all(self, keys: Iterable[str], **options: Unpack[LockOptions]) -> MultiLock:
        """Acquire all keys or none within one wait. They are sorted, so calls cannot deadlock."""
        return await _acquire(MultiLock, *self._prepare(encode_keys(keys), Terms(options)))

    async def release(self, key: str, token: int) -> None:
        """Release a lock that another process may have acquired, or raise `NotHeld`."""
        arguments, runner = (encode_key(key), check_token(token)), self._runner()
        await _run(runner, Release(runner.core, *arguments))

    async def renew(self, key: str, token: int, lease: Duration) -> None:
        """Make the lease of any process's lock end `lease` from now, or raise `NotHeld`."""
        arguments = encode_key(key), check_token(token), seconds("lease", lease)
        runner = self._runner()
        await _run(runner, RenewToken(runner.core, *arguments))

    async def query(self, key: str) -> Status:
        """Return the state of a key."""
        encoded, runner = encode_key(key), self._runner()
        return (await _run(runner, Query(runner.core, encoded))).status

    async def holder(self, key: str) -> Holder | None:
        """Return the longest-standing holder of a key, or None if it is free."""
        encoded, runner = encode_key(key), self._runner()
        return (await _run(runner, Who(runner.core, encoded))).holder()

    async def close(self) -> None:
        """End waiting acquires, release all locks and disconnect, within 5 seconds."""
        for runner in self._begin_close():
            await start(runner, Close(runner.core))

    async def __aenter__(self) -> Self:
        """Start connecting. Leaving the block closes the client."""
        self._runner()
        return self

    async def __aexit__(self, *details: object) -> None:
        await self.close()
