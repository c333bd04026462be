"""The holders and waiters of the fake server."""

from dataclasses import dataclass, field
from typing import Protocol


class Peer(Protocol):
    """The server's side of a connection."""

    client_id: str
    wants_details: bool
    members: dict[bytes, float]  # the keys and limits of a pool, until its request arrives

    def is_connected(self) -> bool:
        """Report whether a reply can arrive."""
        ...

    def keeps_waiters(self) -> bool:
        """Report whether its acquires keep their places in the queues."""
        ...

    def send(self, line: bytes) -> None:
        """Deliver a reply."""


@dataclass(eq=False)
class Claim:
    """A waiter or a holder. `until` is the end of its wait or of its lease."""

    peer: Peer
    tag: bytes
    lease: float
    limit: float
    until: float
    since: float
    token: int = 0
    note: bytes = b""  # as the protocol carries it


@dataclass
class Entry:
    """The claims on one key."""

    holders: list[Claim] = field(default_factory=list[Claim])
    waiters: list[Claim] = field(default_factory=list[Claim])

    def has_room(self, limit: float) -> bool:
        return len(self.holders) < min([limit, *(holder.limit for holder in self.holders)])

    def rank_of(self, token: int) -> int:
        tokens = sorted(holder.token for holder in self.holders)
        return tokens.index(token) + 1 if token in tokens else 0

    def cancel(self, peer: Peer, tag: bytes) -> None:
        if claim := self.find(peer, tag):
            (self.holders if claim.token else self.waiters).remove(claim)

    def find(self, peer: Peer, tag: bytes) -> Claim | None:
        claims = self.holders + self.waiters
        return next(
            (c for c in claims if tag and (c.peer.client_id, c.tag) == (peer.client_id, tag)), None
        )
