"""A shortcut for acquires and releases that succeed at once."""

from __future__ import annotations

from collections.abc import Iterator
from math import inf

from .acquire import Acquire
from .connection import Attempt, Connection
from .hold import Hold, Holds
from .members import AcquireMembers
from .operation import Operation, Session
from .release import ReleaseHold

_MAX_STAY = 0.1  # A request or a lock is enrolled after this many seconds at the latest.
_MIN_LEASE = 10 * _MAX_STAY  # A shorter lease may need its renewal within the stay.


class Express:
    """Sends plain requests and handles their successes, without telling the rest of the core.

    The interpreter limits a busy client, and most of its work prepares for failures: each request
    and each lock is listed, gets a timer, and is unlisted moments later. Here that work is put off.

    `enrol` catches up on that work, and must be called before anything else happens in the core.
    A runner calls it before it fires timers or runs a posted step, and a connection before it
    closes. The timers fire soon after each request, so everything is enrolled before its first
    deadline. Until then, only the holder can change a lock, by setting its fate.
    """

    def __init__(self, core: Session, table: Holds) -> None:
        self._core = core
        self._table = table
        self._stay = min(_MAX_STAY, core.settings.ping_timeout)
        self._route: Connection | None = None  # The requests of one write share it.
        # Each request has its connection, its tag and the time of sending. It is found by the text
        # of its success: the first word of a grant, or the whole reply to a release.
        self.acquires: dict[bytes, tuple[Acquire, Connection, int, float]] = {}
        self.releases: dict[bytes, tuple[ReleaseHold, Connection, int, float]] = {}
        # The locks are found by their key and their thread or task, so a key can have several.
        self.held: dict[tuple[bytes, object], Hold] = {}

    def enrol(self) -> None:
        """Make all requests and locks ordinary. This may be repeated after an interruption."""
        self._route = None
        for hold in self.held.values():
            self._table.add(hold)
            # `schedule` would skip a lock whose holder has already found that it expired.
            self._core.timers.set(hold, min(hold.renew_at, hold.deadline))
        self.held.clear()
        for requests in self.releases, self.acquires:
            for request, connection, tag, sent in requests.values():
                request.adopt(Attempt(request, connection, tag, sent))
            requests.clear()

    def forget(self) -> list[Hold]:
        """Drop everything, because it belongs to the parent of this process. Return the locks."""
        holds = list(self.held.values())
        self.acquires, self.releases, self.held, self._route = {}, {}, {}, None
        return holds

    def start(self, operation: Operation) -> Connection | None:
        """Start any operation. Return its connection if it took the shortcut."""
        route = None
        if type(operation) is Acquire:
            route = self._acquire(operation)
        elif type(operation) is ReleaseHold:
            slot = operation.key, operation.hold.caller.flow
            if self.held.get(slot) is not operation.hold:
                # This must not enrol. That would make the other locks ordinary, their releases
                # would enrol in turn, and a busy client would never return to the shortcut.
                operation.start()
                return None
            route = self._release(operation, slot)
        elif type(operation) is AcquireMembers:
            route = self._acquire_member(operation)
        if not route:
            self.enrol()
            operation.start()
        return route

    def _pick_route(self) -> Connection | None:
        """Return the connection of the next write, and make the timers fire within the stay."""
        if self._route and self._route.out:
            return self._route
        core, usable = self._core, self._core.router.usable
        if core.closing or not usable or not usable[0].active:
            return None
        if core.timers.due > core.now + self._stay:
            core.timers.due = core.now + self._stay
        self._route = usable[next(core.turns) % len(usable)]
        return self._route

    def _acquire(self, request: Acquire) -> Connection | None:
        core, key, terms = self._core, request.key, request.terms
        # A caller that holds the key may wait for itself, and the ordinary path warns of that.
        flow = request.caller.flow
        if not _is_simple(request) or (key, flow) in self.held:
            return None
        if key in self._table.by_key and self._table.held_by(flow, key):
            return None
        if not (route := self._pick_route()):
            return None
        tag = core.new_acquire_tag()
        word = b"A#%d" % tag
        self.acquires[word] = request, route, tag, core.now
        request.started = True
        route.write(b"".join((word, terms.fields, key, b"\n")))
        return route

    def _acquire_member(self, request: AcquireMembers) -> Connection | None:
        if not _is_simple(request) or request.members.take > 1:
            return None
        if not (route := self._pick_route()):
            return None
        tag = self._core.new_acquire_tag()
        self.acquires[b"G#%d" % tag] = request, route, tag, self._core.now
        request.started = True
        request.prepare(route)
        route.write(request.line(tag, request.terms.wait))
        return route

    def _release(self, request: ReleaseHold, slot: tuple[bytes, object]) -> Connection | None:
        core, hold = self._core, request.hold
        if hold.fate or core.now >= hold.deadline or hold.caller.interrupted_at > -inf:
            return None
        if not (route := self._pick_route()):
            return None
        is_job = hold.caller.outcome is not None
        if is_job:
            request.note_outcome()
        tag = core.new_tag()
        line = b"R#%d %d %b" % (tag, hold.token, hold.key)
        self.releases[line] = request, route, tag, core.now
        request.started = True
        hold.fate, hold.releaser = "released", self
        del self.held[slot]
        route.write(request.encode(tag) if is_job else line + b"\n")
        return route

    def sift(self, connection: Connection, lines: list[bytes]) -> Iterator[bytes]:
        """Handle the prompt successes of the requests here, and yield the other lines, in order."""
        for line in lines:
            if line in self.releases:
                self._released(line)
            elif not self._granted(connection, line):
                if not (connection.active and connection.expects_success(line)):
                    self.enrol()
                yield line

    def _released(self, line: bytes) -> None:
        request, connection, _, sent = self.releases[line]
        connection.last_echo = sent
        self._core.history.released(request.key, request.token, request.hold.deadline)
        request.ended = True
        del self.releases[line]
        request.report()

    def _granted(self, connection: Connection, line: bytes) -> bool:
        word, _space, fields = line.partition(b" ")
        if word not in self.acquires:
            return False
        request, route, _, sent = self.acquires[word]
        grant = request.read_grant(fields)
        if not grant:
            return False
        key, token = grant
        slot = key, request.caller.flow
        fits = route is connection and token.isdigit() and len(token) <= 20
        if not fits or self._core.now - sent > _MAX_STAY or slot in self.held:
            return False
        connection.last_echo = sent
        connection.grants.append(token)
        hold = Hold(self._table, request.caller, key, int(token), request.terms)
        hold.deadline = sent + hold.lease
        if hold.renews:
            hold.renew_at = sent + hold.lease / 3
        # No call lies between these changes, so a signal handler cannot separate them.
        request.holds, request.ended, self.held[slot] = (hold,), True, hold
        del self.acquires[word]
        request.report()
        return True


def _is_simple(request: Acquire) -> bool:
    """Report whether an acquire is new, and its lock needs no timer or event within the stay."""
    if request.started or request.ended or request.caller.trace:
        return False
    return request.terms.plain and request.terms.lease >= _MIN_LEASE
