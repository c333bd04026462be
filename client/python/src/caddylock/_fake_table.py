"""The lock table of the fake server."""

import itertools
from dataclasses import dataclass, field
from math import inf

from ._core import wire
from ._core.connection import Connection

_FIRST_TOKEN = 1 << 60  # Like a real token, it does not survive a conversion to float.


@dataclass(eq=False)
class _Claim:
    """A waiter or a holder. `until` is the end of its wait or of its lease."""

    connection: Connection
    tag: bytes
    lease: float
    limit: float
    until: float
    since: float
    token: int = 0


@dataclass
class _Entry:
    holders: list[_Claim] = field(default_factory=list[_Claim])
    waiters: list[_Claim] = field(default_factory=list[_Claim])

    def find(self, connection: Connection, tag: bytes) -> _Claim | None:
        claims = self.holders + self.waiters
        return next(
            (c for c in claims if (c.connection.core, c.tag) == (connection.core, tag)), None
        )


class Table:
    """Executes the requests of this package's clients, and collects the replies."""

    def __init__(self, max_lease: float) -> None:
        self.now = 0.0
        self.replies: list[tuple[Connection, bytes]] = []
        self._max_lease = max_lease
        self._entries: dict[bytes, _Entry] = {}
        self._tokens = itertools.count(_FIRST_TOKEN + 1)

    def execute(self, connection: Connection, line: bytes) -> None:
        """Execute one request."""
        head, _, rest = line.rstrip(b"\n").partition(b" ")
        op, tag = head[:1], head[2:]
        if op in b"HXP":
            self.replies.append((connection, b"H lock/1 active - 1\n" if op == b"H" else line))
            return
        *fields, key = rest.split(b" ", {b"Q": 0, b"R": 1, b"C": 1}.get(op, 2))
        entry = self._entries.setdefault(key, _Entry())
        if op == b"A":
            answer = self._acquire(entry, connection, tag, *fields)
        elif op == b"C":
            if claim := entry.find(connection, fields[0]):
                (entry.holders if claim.token else entry.waiters).remove(claim)
            answer = b"C " + fields[0]
        elif op == b"Q":
            answer = self._status(entry)
        elif fields[-1].startswith(b"who"):
            answer = self._blocker(entry, float(fields[-1][4:].replace(b"*", b"inf") or 1))
        else:
            answer = self._set_lease(entry, op, *fields)
        if answer:
            self._reply(connection, tag, answer, key)
        self._settle(key)

    def _reply(self, connection: Connection, tag: bytes, answer: bytes, key: bytes) -> None:
        self.replies.append((connection, b"%b#%b%b %b\n" % (answer[:1], tag, answer[1:], key)))

    def _acquire(
        self, entry: _Entry, connection: Connection, tag: bytes, terms: bytes, wait: bytes
    ) -> bytes:
        lease, _, limit = terms.replace(b"*", b"inf").partition(b"/")
        if float(lease) > self._max_lease:
            return b"E A bad-lease"
        until = self.now + (0 if wait == b"try" else float(wait) or inf)
        claim = entry.find(connection, tag)
        if not claim:
            claim = _Claim(connection, tag, float(lease), float(limit or 1), until, self.now)
            entry.waiters.append(claim)
        elif claim.token:
            claim.until = max(claim.until, self.now + claim.lease)
            return b"A %d" % claim.token
        else:
            claim.connection, claim.until = connection, until
        return b""

    def _set_lease(self, entry: _Entry, op: bytes, token: bytes, lease: bytes = b"0") -> bytes:
        if float(lease) > self._max_lease:
            return b"E K bad-lease"
        for holder in entry.holders:
            if holder.token == int(token):
                holder.until = self.now + float(lease)
                return b"%b %b" % (op, token)
        return b"E %b %b" % (op, b"taken" if entry.holders else b"not-held")

    def _status(self, entry: _Entry) -> bytes:
        token = max((holder.token for holder in entry.holders), default=0)
        until = max((holder.until for holder in entry.holders), default=self.now)
        return b"Q %d %.3f %d" % (token, until - self.now, len(entry.waiters))

    def _blocker(self, entry: _Entry, limit: float) -> bytes:
        if not entry.holders:
            return b"W 0 0 0 -"
        has_room = len(entry.holders) < min(limit, *(holder.limit for holder in entry.holders))
        claims = entry.waiters if has_room and entry.waiters else entry.holders
        first = claims[0]
        name, age = first.connection.core.settings.full_name.encode(), self.now - first.since
        return b"W %d %d %.3f %b" % (first.token, len(claims), age, name)

    def _settle(self, key: bytes) -> None:
        entry = self._entries[key]
        entry.holders = holders = [holder for holder in entry.holders if holder.until > self.now]
        waiters, entry.waiters = entry.waiters, []
        blocked = False
        for waiter in waiters:
            connected = not waiter.connection.error
            if (
                connected
                and not blocked
                and all(len(holders) < c.limit for c in (waiter, *holders))
            ):
                waiter.token, waiter.since = next(self._tokens), self.now
                waiter.until = self.now + waiter.lease
                holders.append(waiter)
                self._reply(waiter.connection, waiter.tag, b"A %d" % waiter.token, key)
            elif waiter.until <= self.now:
                self._reply(waiter.connection, waiter.tag, b"T", key)
            elif not waiter.connection.core.closed:
                entry.waiters.append(waiter)
                blocked = blocked or connected
        if not holders and not entry.waiters:
            del self._entries[key]

    def due(self) -> float:
        """Return when the next lease or wait ends."""
        entries = self._entries.values()
        return min((claim.until for e in entries for claim in e.holders + e.waiters), default=inf)

    def move_to(self, now: float) -> None:
        """Set the clock, and end the leases and waits that are due."""
        self.now = now
        for key in list(self._entries):
            self._settle(key)

    def evict(self, key: bytes) -> None:
        """Remove all holders of a key."""
        if key not in self._entries or not self._entries[key].holders:
            raise ValueError(f"the key {wire.text(key)!r} is not held; acquire it first")
        self._entries[key].holders = []
        self._settle(key)
