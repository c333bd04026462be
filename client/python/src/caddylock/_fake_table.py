"""The lock table of the fake server."""

import itertools
from math import inf

from ._core import wire
from ._fake_claims import Claim, Entry, Peer
from ._fake_pools import Demand, Pools

_FIRST_TOKEN = 1 << 60  # Like a real token, it does not survive a conversion to float.
_FIELDS = {b"A": 2, b"K": 2, b"R": 1, b"C": 1, b"Q": 0}  # between the op and the key


def _name_in(client_id: str) -> bytes:
    """Return name@host for an ID of the form name.host.random."""
    return "@".join(filter(None, client_id.rsplit(".", 2)[:-1])).encode() or b"-"


class Table:
    """Executes the requests of clients, and collects the replies."""

    def __init__(self, max_lease: float) -> None:
        self.now = 0.0
        self.replies: list[tuple[Peer, bytes]] = []
        self._max_lease = max_lease
        self._entries: dict[bytes, Entry] = {}
        self._tokens = itertools.count(_FIRST_TOKEN + 1)
        self._pools = Pools(self._entries, self._tokens)

    def execute(self, peer: Peer, line: bytes) -> None:
        """Execute one request. A malformed one raises ValueError."""
        head, _, rest = line.rstrip(b"\n").partition(b" ")
        facts = wire.facts(head)
        head = head.partition(b"+")[0]
        op, tag = head[:1], head[2:]
        if op == b"H":
            peer.client_id = rest.partition(b" ")[0].decode()
            self.replies.append((peer, head + b" lock/1 active - 1\n"))
        elif op in (b"X", b"P"):
            self.replies.append((peer, line))
        elif (op, rest) == (b"K", b"0 ready -"):
            self.replies.append((peer, b"P%b\n" % head[1:]))
        elif op == b"K" and rest.startswith(b"0 can "):
            peer.wants_details = b"details" in rest.split()
            self._reply(peer, tag, b"F", b"facts outcome pools note monitor rank")
        elif op == b"L":
            limit, key = rest.split(b" ", 1)
            peer.members[key] = float(limit.replace(b"*", b"inf"))
            return
        elif peer.members:
            self._execute_on_pool(peer, op, tag, rest, facts)
        else:
            self._execute_on_key(peer, op, tag, rest, facts)
        self.replies += self._pools.settle(self.now)

    def _execute_on_pool(
        self, peer: Peer, op: bytes, tag: bytes, rest: bytes, facts: dict[bytes, bytes]
    ) -> None:
        take = int(facts.get(b"take", 1))
        members, peer.members = peer.members, {}
        if op == b"C":
            target, _ = rest.split(b" ")
            self._pools.leave(peer, target)
            for key in members.keys() & self._entries.keys():
                self._entries[key].cancel(peer, target)
                self._settle(key)
            self._reply(peer, tag, b"C " + target, b"-")
            return
        if op != b"A" or not tag or not 1 <= take <= len(members):
            raise ValueError("expected C, or a tagged A that the members of the pool can satisfy")

        lease, wait, _ = rest.split(b" ")
        if float(lease) > self._max_lease:
            self._reply(peer, tag, b"E A bad-lease", b"-")
            return

        demand = Demand(peer, tag, members, take, self._end_of(wait), facts.get(b"note", b""))
        grants = self._pools.acquire(demand, float(lease), self.now)
        if grants:
            self._reply(peer, tag, b"G", grants)

    def _end_of(self, wait: bytes) -> float:
        return self.now + (0 if wait == b"try" else float(wait) or inf)

    def _execute_on_key(
        self, peer: Peer, op: bytes, tag: bytes, rest: bytes, facts: dict[bytes, bytes]
    ) -> None:
        *fields, key = rest.split(b" ", _FIELDS.get(op, 0))
        if len(fields) != _FIELDS.get(op):
            raise ValueError("unknown request or missing field")

        entry = self._entries.setdefault(key, Entry())
        if op == b"A":
            answer = self._acquire(entry, peer, tag, facts.get(b"note", b""), *fields)
        elif op == b"C":
            entry.cancel(peer, fields[0])
            answer = b"C " + fields[0]
        elif op == b"Q":
            answer = b"Q 0 0 0" if b"monitor" in facts else self._status(entry)
        elif fields[-1].startswith(b"who"):
            answer = self._blocker(entry, peer, float(fields[-1][4:].replace(b"*", b"inf") or 1))
            if b"rank" in facts:
                answer = b"W+rank=%d%b" % (entry.rank_of(int(facts[b"rank"])), answer[1:])
        else:
            answer = self._set_lease(entry, op, *fields)
        if answer:
            self._reply(peer, tag, answer, key)
        self._settle(key)

    def _reply(self, peer: Peer, tag: bytes, answer: bytes, key: bytes) -> None:
        mark = b"#" + tag if tag else b""
        self.replies.append((peer, b"%b%b%b %b\n" % (answer[:1], mark, answer[1:], key)))

    def _acquire(
        self, entry: Entry, peer: Peer, tag: bytes, note: bytes, terms: bytes, wait: bytes
    ) -> bytes:
        lease, _, limit = terms.replace(b"*", b"inf").partition(b"/")
        if float(lease) > self._max_lease:
            return b"E A bad-lease"
        until = self._end_of(wait)
        claim = entry.find(peer, tag)
        if not claim:
            claim = Claim(peer, tag, float(lease), float(limit or 1), until, self.now, note=note)
            entry.waiters.append(claim)
        elif claim.token:
            claim.until = max(claim.until, self.now + claim.lease)
            return b"A %d" % claim.token
        else:
            claim.peer, claim.until = peer, until
        return b""

    def _set_lease(self, entry: Entry, op: bytes, token: bytes, lease: bytes = b"0") -> bytes:
        if float(lease) > self._max_lease:
            return b"E K bad-lease"
        for holder in entry.holders:
            if holder.token == int(token):
                holder.until = self.now + float(lease)
                return b"%b %b" % (op, token)
        return b"E %b %b" % (op, b"taken" if entry.holders else b"not-held")

    def _status(self, entry: Entry) -> bytes:
        token = max((holder.token for holder in entry.holders), default=0)
        until = max((holder.until for holder in entry.holders), default=self.now)
        return b"Q %d %.3f %d" % (token, until - self.now, len(entry.waiters))

    def _blocker(self, entry: Entry, peer: Peer, limit: float) -> bytes:
        if not entry.holders:
            return b"W 0 0 0 -"
        claims = entry.waiters if entry.has_room(limit) and entry.waiters else entry.holders
        first = claims[0]
        name, age = _name_in(first.peer.client_id), self.now - first.since
        note = b"+note=" + first.note if first.note and peer.wants_details else b""
        return b"W%b %d %d %.3f %b" % (note, first.token, len(claims), age, name)

    def _settle(self, key: bytes) -> None:
        entry = self._entries[key]
        entry.holders = holders = [holder for holder in entry.holders if holder.until > self.now]
        waiters, entry.waiters = entry.waiters, []
        blocked = False
        for waiter in waiters:
            connected = waiter.peer.is_connected()
            if connected and not blocked and entry.has_room(waiter.limit):
                waiter.token, waiter.since = next(self._tokens), self.now
                waiter.until = self.now + waiter.lease
                holders.append(waiter)
                self._reply(waiter.peer, waiter.tag, b"A %d" % waiter.token, key)
            elif waiter.until <= self.now:
                self._reply(waiter.peer, waiter.tag, b"T", key)
            elif waiter.peer.keeps_waiters():
                entry.waiters.append(waiter)
                blocked = blocked or connected
        if not holders and not entry.waiters:
            del self._entries[key]

    def due(self) -> float:
        """Return when the next lease or wait ends."""
        ends = [claim.until for e in self._entries.values() for claim in e.holders + e.waiters]
        ends += [demand.until for demand in self._pools.queue.values()]
        return min(ends, default=inf)

    def move_to(self, now: float) -> None:
        """Set the clock, and end the leases and waits that are due."""
        self.now = now
        for key in list(self._entries):
            self._settle(key)
        self.replies += self._pools.settle(now)

    def held_keys(self) -> list[bytes]:
        """Return the keys that have a holder."""
        return [key for key, entry in self._entries.items() if entry.holders]

    def evict(self, key: bytes) -> None:
        """Remove all holders of a key."""
        if key not in self._entries or not self._entries[key].holders:
            raise ValueError(f"the key {wire.text(key)!r} is not held; acquire it first")
        self._entries[key].holders = []
        self._settle(key)
        self.replies += self._pools.settle(self.now)
