"""The assembly of one client, and its shutdown."""

from __future__ import annotations

import logging
from collections.abc import Callable
from math import inf

from .._errors import CLOSED, ClientClosed
from .._logging import reporting
from .._settings import Settings
from . import wire
from .caller import Block
from .connection import Connection, Pool
from .express import Express
from .history import History
from .hold import Hold, Holds
from .operation import Operation, Session
from .release import RELEASE_TIMEOUT, ReleaseHold
from .renewal import tend
from .replay import Replay
from .timers import Sleeper

_COPIED = "another process uses this client's ID"

_log = logging.getLogger("caddylock")


class Core(Session):
    """One client ID with its connections, operations and locks."""

    def __init__(self, settings: Settings, now: float) -> None:
        self.holds = Holds(self, tend)
        super().__init__(settings, now, Pool(self.holds, self.become_new_client), self._replay)
        self.pool.shortcut = self.express = Express(self, self.holds)
        self.closers: list[Close] = []
        self._close_by = inf

    def _replay(self, active: Connection) -> None:
        if (lines := self.history.begin_replay(active)) is not None:
            Replay(self, active, lines).wake()

    def become_new_client(self) -> None:
        """Leave the ID, with its locks and their cleanup, to the other process that uses it."""
        with reporting():
            _log.warning("%s, such as a copy from a snapshot: taking a new one", _COPIED)
        self.identity.replace()
        for hold in list(self.holds.values()):
            hold.end("copied")
        for operation in list(self.operations):
            operation.disown()
        self.history = History(self)
        for connection in list(self.pool.connections):
            connection.close(_COPIED)

    def renew_all(self) -> None:
        """Find the locks that expired during a pause that only the wall clock has seen."""
        if self.holds:
            with reporting():
                _log.warning("this machine was suspended or its clock jumped: renewing all locks")
        for hold in self.holds.values():
            hold.renew_at = self.now
            hold.schedule()

    def recover(self, cause: str = "") -> None:
        """Restore order after an exception, such as KeyboardInterrupt, has cut a step short.

        Bytes may have been lost or half written, so this treats every connection as broken.
        `cause` describes the exception, which a caller's error then names in place of the server.
        """
        self.express.enrol()
        for connection in list(self.pool.connections):
            if cause:
                connection.fail(f"an exception interrupted this client: {cause}")
            else:
                connection.close("the client was interrupted")
        self.router.usable = []
        for operation in list(self.operations):
            if operation.ended:
                operation.end()
            operation.start()
        for hold in self.holds.values():
            hold.renewals = tuple(renewal for renewal in hold.renewals if not renewal.ended)
        sleepers: list[Sleeper] = [
            self,
            self.identity,
            *self.router.links(),
            *self.operations,
            *self.holds.values(),
        ]
        for sleeper in sleepers:
            self.timers.set(sleeper, self.now)

    def close(self) -> None:
        """Fail the callers, tell the holders, and release the locks that no block works under."""
        if self.closed:
            return
        self._close_by = min(self._close_by, self.now + RELEASE_TIMEOUT)
        self.closing = True
        self.router.wake_waiting()
        for operation in list(self.operations):
            operation.hurry()
            if not operation.survives_close and not operation.ended:
                operation.fail(ClientClosed(CLOSED))
        # A thread adds its block and then checks the lock. With the opposite order here, either
        # that check fails or the block is seen.
        for hold in list(self.holds.values()):
            hold.dismiss()
        for hold in list(self.holds.values()):
            if not hold.caller.blocks:
                ReleaseHold(hold).start()
        self.timers.set(self, self.now)

    def wake(self) -> None:
        """Shut down when the blocks have ended and their releases are answered, or time is up."""
        if not self.closing or self.closed:
            return
        if self.now >= self._close_by or not (self.operations or self.holds):
            self.shut_down()
            return
        self.timers.set(self, self._close_by)
        for closer in self.closers:
            if not self.operations and all(map(closer.cannot_wait_for, self.holds.values())):
                closer.report()

    def shut_down(self) -> None:
        """Disconnect at once, and leave the remaining locks to their leases."""
        if self.closed:
            return
        self.closing = self.closed = True
        if keys := ", ".join(repr(wire.text(hold.key)) for hold in self.holds.values()):
            with reporting():
                _log.warning(
                    "closing under running blocks: %s stay locked until the lease ends", keys
                )
        for hold in list(self.holds.values()):
            hold.end("closed")
        for operation in list(self.operations):
            operation.fail(self.router.unavailable("close"))
        for link in self.router.links():
            link.stop(CLOSED)
        for connection in list(self.pool.connections):
            connection.close(CLOSED)
        for closer in self.closers:
            closer.report()


class Close(Operation):
    """Closes the core, and waits for its shutdown or until only stuck blocks delay that.

    A block is stuck if it cannot end while the caller waits, because the caller is inside it.
    """

    survives_close = True

    def __init__(self, core: Core, is_stuck: Callable[[Block], bool] = lambda _: False) -> None:
        super().__init__(core)
        self._target = core
        self._is_stuck = is_stuck

    def cannot_wait_for(self, hold: Hold) -> bool:
        """Report whether a stuck block works under a lock."""
        return any(map(self._is_stuck, hold.caller.blocks.copy()))

    def start(self) -> None:
        if self._target.closed:
            self.report()
        else:
            self._target.closers.append(self)
            self._target.close()
