"""Ending an acquire from another thread."""

from collections.abc import Callable, Generator
from contextlib import contextmanager


class Cancellation:
    """Lets another thread or a signal handler end the acquires that got it as `cancel`."""

    def __init__(self) -> None:
        self._cancelled = False
        self._listeners: list[Callable[[], object]] = []

    @property
    def cancelled(self) -> bool:
        """Whether `cancel` has been called."""
        return self._cancelled

    def cancel(self) -> None:
        """Make waiting and later acquires raise `AcquireCancelled`. Held locks stay held."""
        self._cancelled = True
        for listener in self._listeners.copy():
            listener()

    @contextmanager
    def _calling(self, listener: Callable[[], object]) -> Generator[None, None, None]:
        self._listeners.append(listener)
        try:
            if self._cancelled:
                listener()
            yield
        finally:
            self._listeners.remove(listener)


def check_cancel(cancel: object) -> Cancellation:
    """Return a valid value of the option cancel."""
    if not isinstance(cancel, Cancellation):
        raise TypeError(f"cancel is {cancel!r}; pass a caddylock.Cancellation")
    return cancel
