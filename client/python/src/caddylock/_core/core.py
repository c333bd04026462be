"""The state of one client, and its shutdown."""

from __future__ import annotations

import itertools
import logging
from math import inf
from typing import TYPE_CHECKING

from .._errors import CLOSED, ClientClosed
from .connection import Connection
from .history import History
from .hold import Hold
from .operation import Operation
from .release import RELEASE_TIMEOUT, ReleaseHold
from .router import Router
from .timers import Sleeper, Timers

if TYPE_CHECKING:
    from .._settings import Settings


class Core:
    """One client ID with its connections, operations and locks. Dicts serve as ordered sets."""

    def __init__(self, settings: Settings, now: float) -> None:
        self.settings = settings
        self.now = now
        self.client_id = settings.new_id()
        self.tags = itertools.count(1)
        self.turns = itertools.count()
        self.connection_numbers = itertools.count(1)
        self.timers = Timers()
        self.connections: dict[Connection, None] = {}
        self.changed: dict[Connection, None] = {}  # new, closed, or with lines to write
        self.operations: dict[Operation, None] = {}
        self.holds: dict[int, Hold] = {}
        self.closing = self.closed = False
        self.closers: list[Close] = []
        self._close_by = inf
        self.history = History(self)
        self.router = Router(self)

    def renew_all(self) -> None:
        """Find the locks that expired while the machine, and so its clock, was suspended."""
        if self.holds:
            logging.getLogger("caddylock").warning(
                "this machine was suspended or its clock jumped: renewing all locks"
            )
        for hold in self.holds.values():
            hold.renew_at = self.now
            hold.schedule()

    def recover(self) -> None:
        """Restore order after an exception, such as KeyboardInterrupt, has cut a step short.

        Bytes may have been lost or half written, so this treats every connection as broken.
        """
        for connection in list(self.connections):
            connection.close("the client was interrupted")
        self.router.usable = []
        for operation in list(self.operations):
            if operation.ended:
                operation.end()
            operation.start()
        sleepers: list[Sleeper] = [
            self,
            *self.router.links(),
            *self.operations,
            *self.holds.values(),
        ]
        for sleeper in sleepers:
            self.timers.set(sleeper, self.now)

    def close(self) -> None:
        """Fail the callers, free all keys, and shut down when the servers have confirmed that."""
        if self.closed:
            return
        self._close_by = min(self._close_by, self.now + RELEASE_TIMEOUT)
        self.closing = True
        for operation in list(self.operations):
            if not operation.survives_close and not operation.ended:
                operation.fail(ClientClosed(CLOSED))
        for hold in list(self.holds.values()):
            ReleaseHold(hold, "closed").start()
        self.timers.set(self, self.now)

    def wake(self) -> None:
        """Shut down, if that is due."""
        if not self.closing or self.closed:
            return
        if self.operations and self.now < self._close_by:
            self.timers.set(self, self._close_by)
            return
        self.closed = True
        for operation in list(self.operations):
            operation.fail(self.router.unavailable("close"))
        for link in self.router.links():
            link.stop(CLOSED)
        for connection in list(self.connections):
            connection.close(CLOSED)
        for closer in self.closers:
            closer.report()


class Close(Operation):
    """Closes the core and waits for its shutdown."""

    survives_close = True

    def start(self) -> None:
        if self.core.closed:
            self.report()
        else:
            self.core.closers.append(self)
            self.core.close()
