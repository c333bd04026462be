"""The API for threads."""

from __future__ import annotations

import functools
import sys
import threading
from collections.abc import Callable, Iterable
from contextlib import suppress
from contextvars import ContextVar
from math import inf
from typing import TYPE_CHECKING, Any, ParamSpec, TypeVar

from ._arguments import (
    Duration,
    LockOptions,
    check_token,
    encode_key,
    encode_keys,
    members_of,
    seconds,
    trying,
)
from ._base import ENDED_EARLY, BaseClient, BaseLock, OneKey, SeveralKeys, raise_failure
from ._cancellation import Cancellation
from ._clock import lease_clock
from ._core.caller import Block
from ._core.operation import Operation
from ._core.queries import Query, Who
from ._core.release import Release
from ._core.renewal import Renewal, RenewToken
from ._decorators import Locked, is_async, key_builder, reject_deferred, truth_test_error
from ._enclosing import check_enclosing, enclosing_lock
from ._errors import AcquireCancelled, LockError, LockTimeout
from ._io.runner import Runner
from ._io.threaded import ThreadEngine
from ._scope import BaseScope, PairedExit, Visit, claim_visit
from ._settings import Settings
from ._state import Holder, Status

if TYPE_CHECKING:
    from typing_extensions import Self, Unpack

_P = ParamSpec("_P")
_R = TypeVar("_R")
_O = TypeVar("_O", bound=Operation)
_L = TypeVar("_L", bound="_Handle")

# A waiter leaves the client's thread this long to log a loss, because the program may then exit.
_HEAD_START = 0.05
_MAX_PAUSE = 86400.0  # The systems limit the timeout of a wait.
_wait_clock = lease_clock()  # The clock of a fake server would never end a timeout.


def _run(runner: Runner, operation: _O) -> _O:
    try:
        runner.run(operation)
    except BaseException:
        runner.post(operation.orphan)
        raise
    raise_failure(operation)
    return operation


def _run_until_cancelled(runner: Runner, operation: Operation, cancel: Cancellation) -> None:
    error = AcquireCancelled("the acquire was cancelled")
    with cancel._calling(lambda: runner.post(lambda: operation.fail(error))):
        runner.run(operation)


class _LostEvent(threading.Event):
    def __init__(self, is_lost: Callable[[], bool], time_left: Callable[[], float]) -> None:
        super().__init__()
        self._is_lost = is_lost
        self._time_left = time_left

    def is_set(self) -> bool:
        return super().is_set() or self._is_lost()

    def wait(self, timeout: float | None = None) -> bool:
        # The client's thread may be stuck in a log handler or short of memory. So a waiter also
        # wakes by itself when the lock would end without another renewal.
        end = inf if timeout is None else _wait_clock() + timeout
        lost = self.is_set()
        while not lost:
            left = max(0, end - _wait_clock())
            next_look = min(max(0, self._time_left()) + _HEAD_START, _MAX_PAUSE)
            if left <= next_look:
                return super().wait(left) or self.is_set()
            lost = super().wait(next_look) or (self._time_left() <= 0 and self.is_set())
        return True


class _Handle(BaseLock):
    @functools.cached_property
    def lost(self) -> threading.Event:
        """An event that is set when the lock is lost or the client closes."""
        event = _LostEvent(self._taken_away, self._time_left)
        for hold in self._holds:
            hold.listen(event.set)
        return event

    def _time_left(self) -> float:
        """Return the seconds until the clock alone ends the lock, unless it is renewed."""
        if self._runner.forked():  # A copy of the parent's waiting greenlet must sleep on.
            return inf
        holds = [hold for hold in self._holds if hold.fate not in ("released", "detached")]
        ends = [min(hold.deadline - hold.margin, hold.release_at) for hold in holds]
        return min(ends, default=inf) - self._runner.clock()

    def release(self) -> None:
        """End the lock and release it. A second call does nothing.

        Raises `LockLost` if it was lost, and `LockReleased` if it was detached or its client was
        closed. After 5 seconds without a reply it raises `Unavailable`, and continues in the
        background.
        """
        if not self._released:
            self._release()

    def _release(self) -> None:
        operation = self._prepare_release()
        if operation:
            try:
                self._runner.run(operation)
            except BaseException:
                self._runner.post(operation.orphan)
                raise
        self._check_release(operation)

    def __enter__(self) -> Self:
        self._begin_block(Block(threading.get_ident()))
        return self

    def __exit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        self._leave(self._block_of(threading.get_ident()), error)

    def _leave(self, block: Block | None, error: BaseException | None) -> None:
        self._end_run(error)
        try:
            if self._caller.end_block(block):
                self._release()
            else:
                self.check()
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


class MultiLock(_Handle, SeveralKeys):
    """Several acquired keys. It is lost when one of them is. Release it even then."""


def _exit(
    fetch: Visit, scope: _Scope[Any], kind: object, error: BaseException | None, traceback: object
) -> None:
    visit = fetch if fetch.paired else scope._direct_calls().match(fetch, error)
    if not visit or not visit.lock:
        return
    try:
        visit.lock._leave(visit.block, error)
        visit.work = None
    except BaseException:
        visit.abandon()
        raise


class _Scope(BaseScope[_L]):
    _tolerated: tuple[type[LockError], ...] = ()  # After these, the block runs without a lock.

    def _acquire(self, visit: Visit | None = None) -> _L:
        ident, block = threading.get_ident(), None
        runner, acquisition = work = self._client._prepare(self._keys, self._terms, None, ident)
        if visit:
            visit.work = work
            visit.block = block = Block(ident)
        try:
            if self._cancel:
                _run_until_cancelled(runner, acquisition, self._cancel)
            else:
                runner.run(acquisition)
            return self._kind(runner, acquisition, block)
        except BaseException:
            if not acquisition.error:
                runner.post(acquisition.orphan)
            raise

    def __enter__(self) -> Any:
        frame = sys._getframe(1)
        visit = claim_visit(frame)
        try:
            try:
                visit.lock = self._acquire(visit)
            except self._tolerated:
                pass
            if not visit.paired:
                self._direct_calls().admit(visit, frame)
        except BaseException:
            visit.abandon()
            raise
        return visit.lock

    if TYPE_CHECKING:

        def __exit__(
            self, kind: object, error: BaseException | None, traceback: object
        ) -> None: ...

    else:
        __exit__ = PairedExit(_exit)


class Scope(_Scope[_L]):
    """A context manager and decorator that holds a lock. Threads may share it."""

    if TYPE_CHECKING:  # Only the type differs, and a real method would slow every entry.

        def __enter__(self) -> _L: ...

    def __call__(self, function: Callable[_P, _R]) -> Callable[_P, _R]:
        """Make each call of a function hold the lock, which `current_lock` returns.

        If an enclosing lock is lost by the time of the grant, the call raises that `LockLost`.
        """
        return _decorate(function, lambda *_, **__: self)


class TryScope(_Scope[Lock]):
    """A `Scope` whose block gets None instead of a lock if the key is not granted."""

    _tolerated = (LockTimeout,)

    def __bool__(self) -> bool:
        raise truth_test_error("try_lock", "test the lock inside a with block")

    if TYPE_CHECKING:

        def __enter__(self) -> Lock | None: ...

    def __call__(self, function: Callable[_P, _R]) -> Callable[_P, _R | None]:
        """Like `Scope`, but without the key a call skips the function and returns None."""
        return _decorate(function, lambda *_, **__: self)


def _decorate(function: Callable[_P, Any], scope_for: Callable[..., Any]) -> Callable[_P, Any]:
    if is_async(function):
        raise TypeError(f"{function!r} is an async def; lock it with caddylock.aio.Client")

    @functools.wraps(function)
    def locked(*args: _P.args, **kwargs: _P.kwargs) -> Any:
        with scope_for(*args, **kwargs) as lock:
            if not lock:
                return None
            check_enclosing(lock)
            previous = _current.set(lock)
            try:
                result = function(*args, **kwargs)
            finally:
                _current.reset(previous)
            reject_deferred(result)
            return result

    return locked


_current: ContextVar[_Handle | None] = ContextVar("caddylock.current_lock", default=None)


def current_lock(key: str | None = None) -> Lock:
    """Return the lock of the innermost running function that a client decorates.

    With a key, return the lock of that key from any enclosing function or block. Fence a resource
    with that form, because the innermost lock may belong to another resource.
    """
    if key is not None:
        return enclosing_lock(Lock, key)
    lock = _current.get()
    if isinstance(lock, Lock):
        return lock
    raise RuntimeError("current_lock works only in a function decorated with @client.lock(...)")


def current_multi_lock(key: str | None = None) -> MultiLock:
    """Like `current_lock`, for a function that `lock_some` or `lock_all` decorates."""
    if key is not None:
        return enclosing_lock(MultiLock, key)
    lock = _current.get()
    if isinstance(lock, MultiLock):
        return lock
    raise RuntimeError("current_multi_lock works only under @client.lock_some or @client.lock_all")


class Client(BaseClient):
    """A client of one lock server or cluster. One is enough for all threads of a process.

    Every call that asks a server can raise `Unavailable`, `Refused` and `ClientClosed`.
    """

    def _new_runner(self, settings: Settings) -> Runner:
        return ThreadEngine(settings)

    def lock(
        self, key: str, *, cancel: Cancellation | None = None, **options: Unpack[LockOptions]
    ) -> Scope[Lock]:
        """Return a context manager and decorator that acquires the key and releases it afterwards.

        Entering fails like `acquire`. Leaving raises `LockLost` if the lock was lost, unless the
        body has raised already. An unanswered release is no error.
        """
        return Scope(Lock, self, [encode_key(key)], options, cancel)

    def lock_all(
        self,
        keys: Iterable[str],
        *,
        cancel: Cancellation | None = None,
        **options: Unpack[LockOptions],
    ) -> Scope[MultiLock]:
        """Like `lock`, for several keys. See `acquire_all`."""
        return Scope(MultiLock, self, encode_keys(keys), options, cancel)

    def lock_any(
        self,
        keys: Iterable[str],
        *,
        cancel: Cancellation | None = None,
        **options: Unpack[LockOptions],
    ) -> Scope[Lock]:
        """Like `lock`, for any free one of the keys. See `acquire_any`."""
        return Scope(Lock, self, members_of(keys, 1, options), options, cancel)

    def lock_some(
        self,
        keys: Iterable[str],
        take: int,
        *,
        cancel: Cancellation | None = None,
        **options: Unpack[LockOptions],
    ) -> Scope[MultiLock]:
        """Like `lock`, for any `take` of the keys. See `acquire_some`."""
        return Scope(MultiLock, self, members_of(keys, take, options), options, cancel)

    def try_lock(
        self, key: str, *, cancel: Cancellation | None = None, **options: Unpack[LockOptions]
    ) -> TryScope:
        """Like `lock`, but the block gets None if the key is held, and must test for that.

        As a decorator it skips the function. `wait` defaults to 0.
        """
        return TryScope(Lock, self, [encode_key(key)], trying(options), cancel)

    def locked(
        self,
        key: str | Callable[..., str],
        *,
        cancel: Cancellation | None = None,
        **options: Unpack[LockOptions],
    ) -> Callable[[Callable[_P, _R]], Callable[_P, _R]]:
        """Return a decorator like `lock` that builds the key from the arguments of each call.

        `key` is a template that names parameters, such as "orders/{order.id}", or a function that
        takes the same arguments. A bad template raises `ValueError` at decoration.
        """
        Scope(Lock, self, [], options, cancel)  # This rejects bad options now.

        def decorate(function: Callable[_P, _R]) -> Callable[_P, _R]:
            build = key_builder(key, function)
            return _decorate(
                function, lambda *a, **k: self.lock(build(*a, **k), cancel=cancel, **options)
            )

        return Locked(decorate)

    def acquire(
        self, key: str, *, cancel: Cancellation | None = None, **options: Unpack[LockOptions]
    ) -> Lock:
        """Wait for the key and return its lock, which renews itself. See `LockOptions`.

        Raises `LockTimeout` if the key is not granted within `wait`. Locks are not reentrant.
        """
        scope = Scope(Lock, self, [encode_key(key)], options, cancel)
        return scope._acquire()

    def try_acquire(
        self, key: str, *, cancel: Cancellation | None = None, **options: Unpack[LockOptions]
    ) -> Lock | None:
        """Like `acquire`, but return None if the key is not granted. `wait` defaults to 0."""
        with suppress(LockTimeout):
            return self.acquire(key, cancel=cancel, **trying(options))
        return None

    def acquire_all(
        self,
        keys: Iterable[str],
        *,
        cancel: Cancellation | None = None,
        **options: Unpack[LockOptions],
    ) -> MultiLock:
        """Acquire all keys or none within one wait. They are sorted, so calls cannot deadlock."""
        scope = Scope(MultiLock, self, encode_keys(keys), options, cancel)
        return scope._acquire()

    def acquire_any(
        self,
        keys: Iterable[str],
        *,
        cancel: Cancellation | None = None,
        **options: Unpack[LockOptions],
    ) -> Lock:
        """Wait for any one of up to 256 keys. The lock's `key` says which it is.

        The keys form a pool, whose callers are served in order of arrival. The options apply to
        each key. The server prefers those with the fewest holders, and equal ones take turns.
        """
        return Scope(Lock, self, members_of(keys, 1, options), options, cancel)._acquire()

    def acquire_some(
        self,
        keys: Iterable[str],
        take: int,
        *,
        cancel: Cancellation | None = None,
        **options: Unpack[LockOptions],
    ) -> MultiLock:
        """Like `acquire_any`, for up to 128 keys together. It holds none while it waits."""
        return Scope(MultiLock, self, members_of(keys, take, options), options, cancel)._acquire()

    def release(self, key: str, token: int) -> None:
        """Release a lock that another process may have acquired, or raise `NotHeld`."""
        arguments, runner = (encode_key(key), check_token(token)), self._runner()
        _run(runner, Release(runner.core.holds, *arguments))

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
        """End waiting acquires, tell the holders, release the locks and disconnect.

        A lock under a running block is released when the block ends. `close` waits at most 5
        seconds, and not for the caller's own blocks. What still runs then is left to its lease.
        """
        for runner in self._begin_close():
            runner.close()

    def __enter__(self) -> Self:
        """Start connecting. Leaving the block closes the client."""
        self._runner()
        return self

    def __exit__(self, *details: object) -> None:
        self.close()
