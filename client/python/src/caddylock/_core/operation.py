"""The unit of work that a caller waits for, and the session in which it runs."""

from __future__ import annotations

import itertools
from collections.abc import Callable, Sequence
from math import inf

from .._errors import CLOSED, ClientClosed, LockError
from .._settings import Settings
from .connection import Connection, Pool
from .context import Context
from .history import History
from .router import Router


class Session(Context):
    """A context with the routes to the servers, and with the operations that use them."""

    def __init__(
        self, settings: Settings, now: float, pool: Pool, on_active: Callable[[Connection], None]
    ) -> None:
        super().__init__(settings, now)
        self.pool = pool
        self.router = Router(self, pool, on_active)
        self.history = History(self)
        self.turns = itertools.count()
        self.operations: dict[Operation, None] = {}
        self.closing = False

    def wake(self) -> None:
        """Go on closing. Each operation or lock that ends while `closing` asks for this call."""
        raise NotImplementedError


class Operation:
    """Work with one outcome. Any thread may create one, because that does not touch the core.

    Reporting the outcome and ending the work are separate steps: a release continues after its
    caller has stopped waiting.
    """

    survives_close = False  # Closing the client waits for the operation instead of failing it.

    def __init__(self, core: Session) -> None:
        self.core = core
        self.started = self.reported = self.ended = False
        self.error: LockError | None = None
        self.on_report: Callable[[], object] | None = None

    def start(self) -> None:
        """Begin the work, unless it has begun."""
        core = self.core
        if self.started or self.ended:
            return
        if core.closed or (core.closing and not self.survives_close):
            self.ended = True
            self.report(ClientClosed(CLOSED))
            return
        core.operations[self] = None
        self.begin()
        self.started = True

    def then(self, on_report: Callable[[], object]) -> None:
        """Start the operation, and call a function when its outcome is known."""
        self.on_report = on_report
        self.start()

    def begin(self) -> None:
        """Take the first step. It runs again if an exception from a signal interrupted it."""
        raise NotImplementedError

    def wake(self) -> None:
        """Do any work that is due."""

    def can_resume(self) -> bool:
        """Report whether `start` and `wake` still lead to an outcome after any exception.

        That is not certain once the operation depends on the callback of another.
        """
        return not (self.started or self.ended)

    def report(self, error: LockError | None = None) -> None:
        """Tell the caller the outcome, unless it has one."""
        if not self.reported:
            self.error = error
            self.reported = True
        on_report, self.on_report = self.on_report, None
        if on_report:
            on_report()

    def end(self) -> None:
        """Stop the work."""
        core = self.core
        self.ended = True
        core.timers.clear(self)
        core.operations.pop(self, None)
        if core.closing:
            core.timers.set(core, core.now)

    def finish(self, error: LockError | None = None) -> None:
        """Stop the work and report the outcome."""
        self.end()
        self.report(error)

    def fail(self, error: LockError) -> None:
        """Finish without a reply."""
        self.finish(error)

    def hurry(self) -> None:
        """Stop sparing connections, because the client is closing."""

    def disown(self) -> None:
        """Stop, if the work belongs to the ID that the client has just given up."""

    def orphan(self) -> None:
        """Handle a caller that has left, perhaps before it started the operation."""
        self.start()


class Group(Operation):
    """Runs operations together, and waits for their outcomes for at most `patience` seconds."""

    survives_close = True

    def __init__(
        self, core: Session, make: Callable[[], Sequence[Operation]], patience: float = inf
    ) -> None:
        super().__init__(core)
        self._make = make
        self._patience = patience
        self._deadline = inf
        self._members: Sequence[Operation] = ()

    def begin(self) -> None:
        self._deadline = self.core.now + self._patience
        self._members = self._members or self._make()
        for member in self._members:
            member.then(lambda: self.core.timers.set(self, self.core.now))
        self.wake()

    def wake(self) -> None:
        if self.core.now >= self._deadline or all(member.reported for member in self._members):
            self.finish()
        else:
            self.core.timers.set(self, self._deadline)
