"""Events for metrics and traces."""

import contextvars
import inspect
import logging
import time
from collections.abc import Callable
from dataclasses import dataclass
from typing import Literal, TypeAlias

from ._errors import LockError
from ._logging import reporting

EventKind: TypeAlias = Literal["acquire", "renew", "hold", "release"]


@dataclass(frozen=True)
class Event:
    """A finished step in the life of a lock."""

    kind: EventKind
    """The step. One "hold" follows each successful "acquire". Later versions may add kinds."""
    key: str
    """The key of the lock."""
    token: int
    """The fencing token, or 0 for a failed acquire."""
    start: float
    """When the step began, as `time.time` counts."""
    duration: float
    """Its length in seconds."""
    error: LockError | None
    """None if the step succeeded. For "hold", None unless the lock was lost."""


Hook: TypeAlias = Callable[[Event], object]


def check_hook(hook: Hook | None) -> Hook | None:
    """Return a valid value of the option hook."""
    if hook is not None and (not callable(hook) or inspect.iscoroutinefunction(hook)):
        raise TypeError(f"hook is {hook!r}; pass a plain function that takes a caddylock.Event")
    return hook


class Trace:
    """Calls a hook with the context variables of one acquire, where a tracer finds its span."""

    def __init__(self, hook: Hook) -> None:
        self._hook = hook
        self._context = contextvars.copy_context()

    def emit(
        self, kind: EventKind, key: str, token: int, duration: float, error: LockError | None
    ) -> None:
        """Report a step that ends now."""
        event = Event(kind, key, token, time.time() - duration, duration, error)
        try:
            self._context.copy().run(self._hook, event)
        except Exception:
            with reporting():
                logging.getLogger("caddylock").exception("the hook failed on %s of %r", kind, key)
