"""Finding the active node."""

from __future__ import annotations

import logging
import re
from collections.abc import Callable
from math import inf

from .._errors import ClientRefused, Refused, Unavailable
from .._logging import reporting
from . import wire
from .connection import Connection, Pool
from .context import Context
from .link import MIN_REDIAL_INTERVAL, Link
from .timers import Sleeper

# The client ignores an older active node for this long after it last saw the newest generation.
# The newer node may never return, and one live node must be enough.
_GENERATION_TIMEOUT = 15.0
_HINT_TIMEOUT = 1.0  # Requests wait this long for a connection to a hinted address.
_MAX_EXTRA_DIALS = 5
_MOVED = "the active lock server changed"

_log = logging.getLogger("caddylock")


class Router:
    """Tracks the links and decides which connections get requests."""

    def __init__(self, core: Context, pool: Pool, on_active: Callable[[Connection], None]) -> None:
        self._core = core
        self._pool = pool
        self._on_active = on_active  # gets each new connection to an active node
        addresses = core.settings.addresses
        if len(addresses) == 1:  # One broken connection must not stall all requests.
            addresses = addresses * 2
        self.configured = [Link(core, pool, self, address, core.now) for address in addresses]
        if len(core.settings.addresses) == 1:
            first, second = self.configured
            first.twin, second.twin = second, first
        self.usable: list[Connection] = []
        self.waiting: dict[Sleeper, None] = {}  # woken when the routes change
        self.actives_found = 0
        self._extra: Link | None = None  # leads to an address that only a server named
        self._extra_first_dial = -inf
        self._hint, self._hint_until = "", -inf
        self._generation, self._generation_at = 0, -inf
        # _confirmed is the newest generation in which a node called itself active. While
        # _generation is newer, _reported is the address that another node gave for it.
        self._confirmed, self._reported = 0, ""

    def links(self) -> list[Link]:
        """Return all links."""
        return [*self.configured, self._extra] if self._extra else self.configured

    def _connections(self) -> list[Connection]:
        return [link.connection for link in self.links() if link.connection]

    def _active(self) -> list[Connection]:
        return [c for c in self._connections() if c.active and c.generation >= self._generation]

    def _best(self) -> list[Connection]:
        if active := self._active():
            # In a partition two nodes can be active in one generation. Use only one of them.
            first = min(c.address for c in active)
            return [c for c in active if c.address == first]
        standbys = [c for c in self._connections() if not c.active]
        hinted = [c for c in standbys if c.address == self._hint]
        return hinted if hinted or self._core.now < self._hint_until else standbys

    def _refresh(self) -> None:
        self.usable = self._best()
        for link in self.configured:
            link.recall()
        self.wake_waiting()

    def wake_waiting(self) -> None:
        """Wake the requests that wait for a connection."""
        for request in self.waiting:
            self._core.timers.set(request, self._core.now)
        self.waiting.clear()

    def pick(self, turn: int, avoid: Connection | None) -> Connection | None:
        """Return a usable connection by round robin, or else ask all links to dial."""
        self._expire_generation()
        self.usable = self._best()
        usable = self.usable
        if not usable:
            for link in self.links():
                link.request_dial()
            return None
        chosen = usable[turn % len(usable)]
        return usable[(turn + 1) % len(usable)] if chosen is avoid else chosen

    def _expire_generation(self) -> None:
        if self._active() or self._core.now - self._generation_at < _GENERATION_TIMEOUT:
            return
        if newest := max((c.generation for c in self._connections() if c.active), default=0):
            with reporting():
                _log.warning(
                    "falling back to an older active lock server: the newer is unreachable"
                )
            self._generation, self._confirmed, self._reported = newest, newest, ""

    def connected(self, connection: Connection, active_address: str) -> None:
        """Apply the reply to a hello, or the notice of a promotion."""
        generation = connection.generation
        if connection.active:
            self._note_generation(connection, connection.address, generation)
            self._close_tie_losers(connection)
            self._confirmed = max(self._confirmed, generation)
            if self._confirmed >= self._generation:
                self._reported = ""
            self._found_active(connection)
        elif active_address not in ("?", "-") and generation >= self._generation:
            self._note_generation(connection, active_address, generation)
            self._follow(active_address)
        self._refresh()

    def _close_tie_losers(self, winner: Connection) -> None:
        for other in list(self._pool.connections):
            tied = other.active and other.generation == winner.generation
            if tied and other.address > winner.address and other.pending:
                other.close(_MOVED)

    def mark_active(self, connection: Connection) -> None:
        """Record that a supposed standby has executed a request."""
        connection.active, connection.generation = True, self._generation
        self._found_active(connection)
        self._refresh()

    def _found_active(self, connection: Connection) -> None:
        self.actives_found += 1
        self._on_active(connection)

    def _note_generation(self, source: Connection, address: str, generation: int) -> None:
        if generation >= self._generation:
            self._generation_at = self._core.now
        if generation <= self._generation:
            return
        if self._generation:
            with reporting():
                _log.info("%s to %s (generation %d)", _MOVED, address, generation)
        self._generation, self._reported = generation, address
        for other in list(self._pool.connections):
            if other is not source and other.address != address and other.pending:
                other.close(_MOVED)  # A superseded node may never reply.

    def notice(self, connection: Connection, address: str, generation: int) -> None:
        """Apply a notice that names the active node, or that asks for a new connection."""
        if address == "-":
            connection.link.replace(connection, keep_using=True)
            return
        elsewhere = address != connection.address
        current = generation >= self._generation
        promoted = connection.standby and not elsewhere and current and not connection.draining
        connection.standby = elsewhere
        if promoted:
            connection.promote(generation)
            self.connected(connection, "-")
            return

        if elsewhere:
            connection.mark_inactive()
        if current:
            self._note_generation(connection, address, generation)
            self._move(connection, address)
        self._refresh()
        if elsewhere or generation != connection.generation:
            connection.reroute_acquires()

    def declined(self, connection: Connection, reply: wire.Reply) -> None:
        """Record that a server redirected a request, was not ready, or saw old credentials."""
        if reply.code:
            connection.link.error = reply.reason()
            if reply.code in wire.BAD_CREDENTIALS:
                connection.link.replace(connection, keep_using=False)
                self._refresh()
            return
        address = wire.text(reply.fields[0])
        connection.mark_inactive()
        connection.link.error = f"not the active node: redirected to {address}"
        self._move(connection, address)
        self._refresh()

    def _move(self, connection: Connection, address: str) -> None:
        if address == connection.address:
            connection.link.replace(connection, keep_using=False)
        self._follow(address)  # During a dial, no request may go to a standby that could be frozen.

    def _follow(self, address: str) -> None:
        if self._active():
            return
        self._hint, self._hint_until = address, -inf
        known = [link for link in self.links() if link.address == address]
        if any(link.connection for link in known):
            return
        for link in known:
            link.request_dial()
        if known or self._add_extra(address):
            self._hint_until = self._core.now + min(_HINT_TIMEOUT, self._core.settings.dial_timeout)
        else:
            self._unreachable(address)

    def _add_extra(self, address: str) -> bool:
        if self._core.closed or not re.fullmatch(r"unix/.+|.+:\w+", address):
            return False
        if self._extra:
            self._extra.stop(_MOVED)
        now = self._core.now
        if self._extra_first_dial <= now:  # A server may name many addresses in quick succession.
            self._extra_first_dial = max(now, self._extra_first_dial + MIN_REDIAL_INTERVAL)
        self._extra = Link(self._core, self._pool, self, address, self._extra_first_dial)
        return True

    def _unreachable(self, address: str) -> None:
        if address == self._hint:
            self._hint, self._hint_until = "", -inf
        if address == self._reported and self._confirmed:
            self._generation, self._reported = self._confirmed, ""

    def dial_failed(self, link: Link) -> None:
        """Drop any hint or report that points to the link's address."""
        self._unreachable(link.address)
        # A refusal stays while no node is active, or calls would mistake it for an outage.
        explains = getattr(link.error, "code", "") in wire.BAD_CREDENTIALS and not self._active()
        if link is self._extra and link.failed_dials >= _MAX_EXTRA_DIALS and not explains:
            link.stop(_MOVED)
            self._extra = None
        self._refresh()

    def disconnected(self, connection: Connection) -> None:
        """Stop using a closed connection."""
        if connection.address == self._hint:
            self._hint = ""
        if connection.generation == self._generation:
            self._generation_at = self._core.now
        self._refresh()

    def has_moved_on(self, connection: Connection) -> bool:
        """Report whether another node has taken over since a connection learned its generation.

        A redial can then wait. A fleet would waste its handshakes on a node that is stopping.
        """
        served_elsewhere = any(other.address != connection.address for other in self._best())
        return connection.generation < self._generation and served_elsewhere

    def all_refused_since(self, start: float) -> bool:
        """Report whether every address has rejected the client's credentials since an instant."""
        if self._connections():
            return False
        refused = {
            link.address
            for link in self.links()
            if link.failed_at >= start and getattr(link.error, "code", "") in wire.BAD_CREDENTIALS
        }
        return all(link.address in refused for link in self.links())

    def unavailable(self, action: str, advice: str = "") -> Unavailable:
        """Return an error with the last failure of each address."""
        errors: dict[str, Exception | str] = {}
        for link in self.links():
            errors[link.address] = errors.get(link.address) or link.error
        details = "; ".join(f"{at}: {error or 'no reply'}" for at, error in errors.items())
        message = f"{action}: no lock server available: {details}"
        for link in self.links():
            if isinstance(error := link.error, Refused):
                return ClientRefused(message, error.code)
        misconfigured = any(isinstance(error, wire.HandshakeError) for error in errors.values())
        return Unavailable(message if misconfigured else message + advice)
