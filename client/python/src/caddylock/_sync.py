"""The API for threads."""

from __future__ import annotations

import functools
import threading
from collections.abc import Callable, Iterable
from contextvars import ContextVar
from typing import TYPE_CHECKING, ParamSpec, TypeVar

from ._arguments import Duration, LockOptions, Terms, check_token, encode_key, encode_keys, seconds
from ._base import BaseClient, BaseLock, OneKey, raise_failure
from ._cancellation import Cancellation
from ._core.acquire import Acquisition
from ._core.operation import Operation
from ._core.queries import Query, Who
from ._core.release import Release
from ._core.renewal import Renewal, RenewToken
from ._errors import AcquireCancelled, LockError
from ._io.runner import Runner
from ._io.threaded import ThreadEngine
from ._scope import ENDED_EARLY, BaseScope, Visit, is_async, reject_deferred
from ._state import Holder, Status

if TYPE_CHECKING:
    from typing_extensions import Self, Unpack

_P = ParamSpec("_P")
_R = TypeVar("_R")
_O = TypeVar("_O", bound=Operation)
_L = TypeVar("_L", bound="_Handle")


def _run(runner: Runner, operation: _O) -> _O:
    try:
        runner.run(operation)
    except BaseException:
        runner.post(operation.orphan)
        raise
    raise_failure(operation)
    return operation


class _LostEvent(threading.Event):
    def __init__(self, is_lost: Callable[[], bool]) -> None:
        super().__init__()
        self._is_lost = is_lost

    def is_set(self) -> bool:
        return super().is_set() or self._is_lost()

    def wait(self, timeout: float | None = None) -> bool:
        return self.is_set() or super().wait(timeout) or self.is_set()


class _Handle(BaseLock):
    @functools.cached_property
    def lost(self) -> threading.Event:
        """An event that is set when the lock is lost, or released because the client closes."""
        event = _LostEvent(self._taken_away)
        for hold in self._holds:
            hold.listen(event.set)
        return event

    def release(self) -> None:
        """End the lock and release it. There is never a need to retry.

        Raises `LockLost` if it was lost and `LockReleased` if it was already released. After 5
        seconds without a reply it raises `Unavailable`, and continues in the background.
        """
        operation, parts = self._prepare_release()
        _run(self._runner, operation)
        self._check_release(parts)

    def __enter__(self) -> Self:
        self.check()
        return self

    def __exit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        try:
            self.release()
        except LockError as problem:
            if error is None and isinstance(problem, ENDED_EARLY):
                raise


class Lock(_Handle, OneKey):
    """An acquired lock. Any thread may use it. A `with` block releases it."""

    def renew(self, lease: Duration | None = None) -> None:
        """Make the lease end `lease` from now, which may shorten it. Later renewals use it too.

        The default is the current lease. Raises `LockLost` or `LockReleased` if the lock has ended.
        """
        wanted = None if lease is None else seconds("lease", lease)
        self.check()
        _run(self._runner, Renewal(self._holds[0], wanted))


class MultiLock(_Handle):
    """Several acquired keys. It is lost when one of them is. Release it even then."""


class Scope(BaseScope[_L]):
    """A context manager and decorator that holds a lock. Threads may share it."""

    _cancel: Cancellation | None = None

    def _acquire(self, runner: Runner, acquisition: Acquisition) -> _L:
        try:
            if self._cancel:
                error = AcquireCancelled("the acquire was cancelled")
                with self._cancel._calling(lambda: runner.post(lambda: acquisition.fail(error))):
                    runner.run(acquisition)
            else:
                runner.run(acquisition)
            return self._kind(runner, acquisition)
        except BaseException:
            if not acquisition.error:
                runner.post(acquisition.orphan)
            raise

    def __enter__(self) -> _L:
        visit: Visit[_L] = Visit(threading.get_ident(), *self._prepare())
        self._visits.append(visit)
        try:
            visit.lock = self._acquire(visit.runner, visit.acquisition)
        except BaseException:
            self._visits.remove(visit)
            visit.release_soon()
            raise
        return visit.lock

    def __exit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        visit = self._visit_of(threading.get_ident())
        try:
            visit.left = True
            visit.lock.__exit__(kind, error, traceback)
        except BaseException:
            visit.release_soon()
            raise
        finally:
            self._visits.remove(visit)

    def __call__(self, function: Callable[_P, _R]) -> Callable[_P, _R]:
        """Make each call of a function hold the lock, which `current_lock` returns."""
        if is_async(function):
            raise TypeError(f"{function!r} is an async def; lock it with caddylock.aio.Client")

        @functools.wraps(function)
        def locked(*args: _P.args, **kwargs: _P.kwargs) -> _R:
            with self._copy() as lock:
                previous = _current.set(lock if isinstance(lock, Lock) else None)
                try:
                    result = function(*args, **kwargs)
                finally:
                    _current.reset(previous)
                reject_deferred(result)
                return result

        return locked

    def _copy(self) -> Scope[_L]:
        """Return a scope for one call, whose finalizer covers an interrupted exit."""
        scope = Scope(self._kind, self._prepare)
        scope._cancel = self._cancel
        return scope


_current: ContextVar[Lock | None] = ContextVar("caddylock.current_lock", default=None)


def current_lock() -> Lock:
    """Return the lock of the innermost running function that `Client.lock` decorates."""
    if lock := _current.get():
        return lock
    raise RuntimeError("current_lock works only in a function decorated with @client.lock(...)")


class Client(BaseClient):
    """A client of one lock server or cluster. One is enough for all threads of a process.

    Every call that asks a server can raise `Unavailable`, `Refused` and `ClientClosed`.
    """

    def _new_runner(self) -> Runner:
        return ThreadEngine(self._settings)

    def _scope(
        self, kind: type[_L], keys: list[bytes], cancel: object, options: LockOptions
    ) -> Scope[_L]:
        if cancel is not None and not isinstance(cancel, Cancellation):
            raise TypeError(f"cancel is {cancel!r}; pass a caddylock.Cancellation")
        scope = Scope(kind, functools.partial(self._prepare, keys, Terms(options)))
        scope._cancel = cancel
        return scope

    def lock(
        self, key: str, *, cancel: Cancellation | None = None, **options: Unpack[LockOptions]
    ) -> Scope[Lock]:
        """Return a context manager and decorator that acquires the key and releases it afterwards.

        Entering fails like `acquire`. Leaving raises `LockLost` if the lock was lost, unless the
        body has raised already. An unanswered release is no error.
        """
        return self._scope(Lock, [encode_key(key)], cancel, options)

    def lock_all(
        self,
        keys: Iterable[str],
        *,
        cancel: Cancellation | None = None,
        **options: Unpack[LockOptions],
    ) -> Scope[MultiLock]:
        """Like `lock`, for several keys. See `acquire_all`."""
        return self._scope(MultiLock, encode_keys(keys), cancel, options)

    def acquire(
        self, key: str, *, cancel: Cancellation | None = None, **options: Unpack[LockOptions]
    ) -> Lock:
        """Wait for the key and return its lock, which renews itself. See `LockOptions`.

        Raises `LockTimeout` if the key is not granted within `wait`. Locks are not reentrant.
        """
        scope = self._scope(Lock, [encode_key(key)], cancel, options)
        return scope._acquire(*scope._prepare())

    def acquire_all(
        self,
        keys: Iterable[str],
        *,
        cancel: Cancellation | None = None,
        **options: Unpack[LockOptions],
    ) -> MultiLock:
        """Acquire all keys or none within one wait. They are sorted, so calls cannot deadlock."""
        scope = self._scope(MultiLock, encode_keys(keys), cancel, options)
        return scope._acquire(*scope._prepare())

    def release(self, key: str, token: int) -> None:
        """Release a lock that another process may have acquired, or raise `NotHeld`."""
        arguments, runner = (encode_key(key), check_token(token)), self._runner()
        _run(runner, Release(runner.core, *arguments))

    def renew(self, key: str, token: int, lease: Duration) -> None:
        """Make the lease of any process's lock end `lease` from now, or raise `NotHeld`."""
        arguments = encode_key(key), check_token(token), seconds("lease", lease)
        runner = self._runner()
        _run(runner, RenewToken(runner.core, *arguments))

    def query(self, key: str) -> Status:
        """Return the state of a key."""
        encoded, runner = encode_key(key), self._runner()
        return _run(runner, Query(runner.core, encoded)).status

    def holder(self, key: str) -> Holder | None:
        """Return the longest-standing holder of a key, or None if it is free."""
        encoded, runner = encode_key(key), self._runner()
        return _run(runner, Who(runner.core, encoded)).holder()

    def close(self) -> None:
        """End waiting acquires, release all locks and disconnect, within 5 seconds."""
        for runner in self._begin_close():
            runner.close()

    def __enter__(self) -> Self:
        """Start connecting. Leaving the block closes the client."""
        self._runner()
        return self

    def __exit__(self, *details: object) -> None:
        self.close()
