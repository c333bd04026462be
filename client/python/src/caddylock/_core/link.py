"""Dialling and redialling one address."""

from __future__ import annotations

import logging
from math import inf
from typing import Protocol

from .._logging import reporting
from .connection import Connection, Pool, RoleObserver
from .context import Context
from .timers import jitter

REDIAL_INTERVAL = 3.0
MIN_REDIAL_INTERVAL = 0.2  # applies while a request needs a connection
# For each spare that a dial may get: how long the dial or spare before it must have been silent.
_SPARE_DELAYS = (1.0, 3.0)
# The time before the first redial of a node that a takeover has left behind. It is below the
# default failure timeout, after which that node would replace a successor that hangs.
_MOVED_ON_DELAY = 1.0
# A link stands aside for this many dial timeouts. By default, that is about the time that a holder
# has to come back.
_STAND_ASIDE_TIMEOUTS = 4

_log = logging.getLogger("caddylock")


class LinkObserver(RoleObserver, Protocol):
    """Is also told when a link gains, loses or fails to get a connection."""

    def connected(self, connection: Connection, active_address: str) -> None: ...
    def disconnected(self, connection: Connection) -> None: ...
    def dial_failed(self, link: Link) -> None: ...
    def has_moved_on(self, connection: Connection) -> bool: ...


class Link:
    """Maintains a connection to one address.

    A server that accepts a dial and leaves it unanswered is probably busy with a rush of clients.
    So after such a round the link starts no spares, and one of the two links to a single address
    stands aside. Every client then gets a first connection before any gets a second.

    The address may also lead to a silent node, so the first request still gets a round with spares.
    """

    def __init__(
        self, core: Context, pool: Pool, observer: LinkObserver, address: str, first_dial: float
    ) -> None:
        self.core = core
        self._pool = pool
        self._observer = observer
        self.address = address
        self.connection: Connection | None = None
        self.error: Exception | str = ""
        # When a dial last failed. A broken connection does not count, because a request that used
        # it has already counted a failed attempt. The link keeps failing while it stands aside.
        self.failed_at = -inf
        self.failed_dials = 0
        self.twin: Link | None = None  # the other link to a single address
        self._unanswered = False  # The server accepted the last round, and did not answer.
        self._awaited = False  # A request has waited for the current round.
        self._spares_spent = False  # A request has waited for one of the unanswered rounds.
        self._aside_until = -inf
        self._dialling: Connection | None = None
        self._spares: list[Connection] = []  # of the current dial, including those that failed
        self._newest_dial_began = -inf
        self._stopped = self._replacing = False
        self._last_quick_redial = self._last_replacement = -inf
        self._dial_at = self._earliest_dial = first_dial
        core.timers.set(self, first_dial)

    def wake(self) -> None:
        """Dial, if that is due."""
        if self._stopped or self._dialling or (self.connection and not self._replacing):
            return
        now = self.core.now
        due = max(self._dial_at, self._aside_until)
        if now < due:
            self.core.timers.set(self, due)
            return
        self._dial_at = now + jitter(REDIAL_INTERVAL)
        self._earliest_dial = now + jitter(MIN_REDIAL_INTERVAL)
        self._newest_dial_began, self._awaited = now, False
        self._dialling = Connection(self.core, self._pool, self, self._observer)

    def _schedule(self, at: float) -> None:
        self._dial_at = at
        self.core.timers.set(self, at)

    def request_dial(self) -> None:
        """Dial as soon as allowed, if the link is down."""
        if self.connection or self._stopped:
            return
        self._awaited = True
        if self._stands_aside() and not self._spares_spent:
            self._start_over()
        if self._earliest_dial < self._dial_at:
            self._schedule(self._earliest_dial)

        # An address may lead to several nodes, and a silent one must not use up a request's time.
        # But the node may only be busy, so the spares are few, and none replaces an earlier dial.
        if self._needs_spare():
            self._newest_dial_began = self.core.now
            self._spares.append(Connection(self.core, self._pool, self, self._observer))

    def _needs_spare(self) -> bool:
        if not self._dialling or self._spares_spent or len(self._spares) == len(_SPARE_DELAYS):
            return False
        return self.core.now >= self._newest_dial_began + _SPARE_DELAYS[len(self._spares)]

    def _close_spares(self) -> None:
        for spare in self._spares:
            spare.close("the dial was given up")
        self._spares = []

    def replace(self, connection: Connection, *, keep_using: bool) -> None:
        """Open a new connection in place of one."""
        if connection is not self.connection:
            return
        if not self._replacing:
            self._replacing = True
            at = max(self.core.now, self._last_replacement + jitter(MIN_REDIAL_INTERVAL))
            self._last_replacement = self._earliest_dial = at
            self._schedule(at)
        if not keep_using:
            self.connection = None
            connection.drain()

    def connected(self, connection: Connection, active_address: str) -> None:
        """Adopt a connection whose hello has succeeded."""
        if self._dialling and connection in self._spares:
            self._spares[self._spares.index(connection)] = self._dialling
            self._dialling = connection
        self._close_spares()

        if self.connection:
            self.connection.drain()
        self.connection, self._dialling, self._replacing = connection, None, False
        self.error, self.failed_dials = "", 0
        self._unanswered = self._spares_spent = False
        self._dial_at = self._earliest_dial - MIN_REDIAL_INTERVAL + jitter(REDIAL_INTERVAL)
        with reporting():
            _log.debug("connected to %s", self.address)
        self._observer.connected(connection, active_address)

    def disconnected(self, connection: Connection) -> None:
        """Plan the next dial. The first break in a redial interval is redialled at once."""
        if self._stopped or connection not in (self._dialling, self.connection):
            return
        now = self.core.now
        if connection is self._dialling:
            self._dialling = None
            self._close_spares()
            self.failed_dials += 1
            self._unanswered = connection.dial_time.unanswered
            self._spares_spent = self._unanswered and (self._spares_spent or self._awaited)
            if self._unanswered and self._twin_suffices():
                timeout = self.core.settings.dial_timeout
                self._aside_until = now + jitter(_STAND_ASIDE_TIMEOUTS * timeout)
            self._report_failed_dial(connection.error)
        else:
            self.connection, self.error = None, connection.error
            if self._observer.has_moved_on(connection):
                self._dial_at = now + jitter(_MOVED_ON_DELAY)
            elif now - self._last_quick_redial >= REDIAL_INTERVAL:
                self._dial_at = self._last_quick_redial = now
            with reporting():
                _log.info("connection to %s lost: %s", self.address, self.error)
            self._observer.disconnected(connection)
        self._schedule(self._dial_at)

    def _stands_aside(self) -> bool:
        return self.core.now < self._aside_until

    def _twin_suffices(self) -> bool:
        """Report whether the twin has the active node, or keeps a dial waiting at the busy server.

        A connection to a standby does not do, because the address may also lead to the active node.
        """
        twin = self.twin
        if not twin:
            return False
        if twin.connection:
            return twin.connection.active
        return twin._unanswered and not twin._stands_aside()

    def recall(self) -> None:
        """Start over, if the link stands aside for a twin that no longer suffices."""
        if self._stands_aside() and not self._twin_suffices():
            self._start_over()

    def _start_over(self) -> None:
        self._aside_until = self.failed_at = self.core.now
        self._unanswered = self._spares_spent = False
        self._schedule(self._dial_at)

    def dial_overdue(self, connection: Connection, reason: str) -> None:
        """Keep a dial that goes on for a slow lookup from extending a time that the program set."""
        if connection is self._dialling and self.core.settings.unavailable_after_set:
            self._report_failed_dial(reason)

    def _report_failed_dial(self, error: Exception | str) -> None:
        repeated = str(error) == str(self.error)
        self.error, self.failed_at = error, max(self.core.now, self._aside_until)
        if not repeated:
            with reporting():
                _log.info("cannot connect to %s: %s", self.address, error)
        self._observer.dial_failed(self)

    def stop(self, reason: str) -> None:
        """Close the link's connections and stop dialling."""
        self._stopped = True
        for connection in (self._dialling, *self._spares, self.connection):
            if connection:
                connection.close(reason)
        self.connection = None
