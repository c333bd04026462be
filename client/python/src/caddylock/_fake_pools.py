"""The queue for the pools of the fake server."""

from collections.abc import Iterator
from dataclasses import dataclass
from itertools import takewhile

from ._fake_claims import Claim, Entry, Peer


@dataclass(eq=False)
class Demand:
    """An acquire of a pool. `until` is the end of its wait."""

    peer: Peer
    tag: bytes
    members: dict[bytes, float]
    take: int
    until: float
    note: bytes
    offered: bool = False


class Pools:
    """One queue for all pools, in which a waiter keeps later ones from its members."""

    def __init__(self, entries: dict[bytes, Entry], tokens: Iterator[int]) -> None:
        self.queue: dict[tuple[str, bytes], Demand] = {}
        self._entries = entries
        self._tokens = tokens

    def acquire(self, demand: Demand, lease: float, now: float) -> bytes:
        """Return the fields of a grant, or else queue the demand. A resend keeps its place."""
        self.queue[demand.peer.client_id, demand.tag] = demand
        chosen = self._choose(demand, self._reserved_before(demand))
        if not chosen:
            return b""

        self.leave(demand.peer, demand.tag)
        return b" ".join(
            b"%d:%d" % (index, self._grant(demand, key, lease, now))
            for index, key in enumerate(demand.members)
            if key in chosen
        )

    def leave(self, peer: Peer, tag: bytes) -> None:
        """Remove an acquire from the queue, if it waits."""
        self.queue.pop((peer.client_id, tag), None)

    def settle(self, now: float) -> Iterator[tuple[Peer, bytes]]:
        """End the waits that are over, and yield the timeouts and the offers."""
        reserved: set[bytes] = set()
        for demand in list(self.queue.values()):
            if demand.until <= now or not demand.peer.keeps_waiters():
                self.leave(demand.peer, demand.tag)
                if not demand.offered:
                    yield demand.peer, b"T#%b -\n" % demand.tag
                continue
            if reserved.issuperset(demand.members):  # A spread has hundreds of such waiters.
                continue

            if not demand.offered and self._choose(demand, reserved):
                demand.offered = True
                yield demand.peer, b"O#%b -\n" % demand.tag
            if demand.peer.is_connected():
                reserved.update(demand.members)

    def _reserved_before(self, demand: Demand) -> set[bytes]:
        """Return the members for which earlier demands wait."""
        ahead = takewhile(lambda earlier: earlier is not demand, self.queue.values())
        return {key for earlier in ahead if earlier.peer.is_connected() for key in earlier.members}

    def _choose(self, demand: Demand, reserved: set[bytes]) -> list[bytes]:
        """Return the members that a demand can have now, or none if they are too few."""
        ranks: dict[bytes, int] = {}
        for key, limit in demand.members.items():
            entry = self._entries.get(key, Entry())
            if entry.find(demand.peer, demand.tag):
                ranks[key] = -1
            elif key not in reserved and not entry.waiters and entry.has_room(limit):
                ranks[key] = len(entry.holders)

        best = sorted(ranks, key=lambda key: ranks[key])[: demand.take]
        return best if len(best) == demand.take else []

    def _grant(self, demand: Demand, key: bytes, lease: float, now: float) -> int:
        entry = self._entries.setdefault(key, Entry())
        claim = entry.find(demand.peer, demand.tag)
        if not claim:
            limit = demand.members[key]
            claim = Claim(demand.peer, demand.tag, lease, limit, now, now, next(self._tokens))
            claim.note = demand.note
            entry.holders.append(claim)

        claim.until = max(claim.until, now + lease)
        return claim.token
