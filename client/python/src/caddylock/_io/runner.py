"""The interface between the public API and the owner of a core."""

import threading
from abc import ABC, abstractmethod
from collections.abc import Callable

from .._core.core import Close, Core
from .._core.operation import Operation

# A signal does not interrupt the wait for a lock on Windows, or if it arrives just before the wait.
SIGNAL_CHECK = 0.5


class Runner(ABC):
    """Owns a core, and gives it a network and a clock."""

    core: Core
    clock: Callable[[], float]

    @abstractmethod
    def post(self, step: Callable[[], object]) -> None:
        """Run step inside the core soon. This is safe in any thread, finalizer or handler."""

    def submit(self, operation: Operation, loop: object = None) -> None:
        """Start an operation for a caller that waits for it, in an event loop if there is one."""
        self.post(operation.start)

    def forked(self) -> bool:
        """Report whether the runner belongs to the parent of this process."""
        return False

    def run(self, operation: Operation) -> None:
        """Block until an operation has its outcome. On an exception, the caller must orphan it."""
        done = threading.Lock()
        done.acquire()
        operation.on_report = done.release
        self.submit(operation)
        gets_signals = threading.get_ident() == threading.main_thread().ident
        while not operation.reported:
            done.acquire(timeout=SIGNAL_CHECK if gets_signals else -1)

    def defer(self, operation: Operation) -> None:
        """Start an operation whose caller cannot wait, because it has interrupted the core."""
        if not operation.survives_close:
            raise RuntimeError(
                "a signal handler, log handler or finalizer interrupted the lock client; "
                "it can only release locks or close the client"
            )
        self.post(operation.start)

    def close(self) -> None:
        """Close the core, and wait for the blocks of other threads and for the releases."""
        ident = threading.get_ident()
        self.run(Close(self.core, lambda block: block.thread == ident))
