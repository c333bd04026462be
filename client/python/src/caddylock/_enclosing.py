"""What a decorated function learns from the locks around it."""

from typing import TypeVar

from ._base import BaseLock, enclosing_locks
from ._errors import LockLost

_L = TypeVar("_L", bound=BaseLock)


def check_enclosing(inner: BaseLock) -> None:
    """Raise the loss of a lock around the block of inner.

    A former holder must not start an inner function, because `current_lock` would give it a fresh
    token, which passes every fence. A forked worker is no former holder of its parent's locks.
    """
    for lock in enclosing_locks():
        problem = None if lock is inner or lock._runner.forked() else lock._problem()
        if isinstance(problem, LockLost):
            raise problem


def enclosing_lock(kind: type[_L], key: str) -> _L:
    """Return the innermost enclosing lock of a kind that has the key."""
    for lock in enclosing_locks():
        if isinstance(lock, kind) and key in lock.tokens:
            return lock
    raise RuntimeError(
        f"no enclosing block or function holds {key!r} as a {kind.__name__}; use current_lock "
        "for one key and current_multi_lock for several, from caddylock.aio for an asyncio lock"
    )
