"""Requests that a new active node may have missed."""

from __future__ import annotations

from collections import deque
from typing import NamedTuple

from .connection import Connection
from .context import Context

_RELEASE_WINDOW = 5.0
_MAX_RELEASES = 1 << 16
_MAX_ABANDONED = 1024

# R and a token, or C and a tag, then the key, and when the lease ends that makes the line needless
Line = tuple[bytes, int, bytes, float]


class Abandoned(NamedTuple):
    """An acquire with an unanswered attempt, which a partitioned node may have granted."""

    key: bytes
    tag: int
    lease: float
    unanswered: tuple[Connection, ...]
    last: Connection | None

    def to_give_up(self) -> tuple[Connection, ...]:
        """Return the connections to give up before cancelling the acquire at a new active node."""
        if self.last and self.last.error:
            return (*self.unanswered, self.last)
        return self.unanswered


class History:
    """Remembers releases and abandoned acquires for the replay after a failover."""

    def __init__(self, core: Context) -> None:
        self._core = core
        self._releases: deque[tuple[float, bytes, int, float]] = deque(maxlen=_MAX_RELEASES)
        self._abandoned: deque[tuple[float, Abandoned]] = deque(maxlen=_MAX_ABANDONED)
        # The releases that were recent when the active node changed, until a replay completes.
        self._due: list[Line] = []
        self._generation: int = 0  # of the latest active node
        self._address: str = ""
        self.changes = 0  # of the active node
        self.replayed_for = 0  # the last change whose replay has completed

    def released(self, key: bytes, token: int, lease_end: float) -> None:
        """Remember a release. A node that crashes may have confirmed it without replicating it."""
        now, releases = self._core.now, self._releases
        releases.append((now + _RELEASE_WINDOW, key, token, lease_end))
        while releases[0][0] < now:
            releases.popleft()

    def abandon(self, acquire: Abandoned | None) -> None:
        """Remember an acquire for the length of its lease."""
        if acquire:
            self._abandoned.append((self._core.now + acquire.lease, acquire))

    def begin_replay(self, active: Connection) -> list[Line] | None:
        """Return what to replay on a connection to a new active node, until a replay completes."""
        if (-active.generation, active.address) > (-self._generation, self._address):
            return None
        node = active.generation, active.address
        if self._generation and node != (self._generation, self._address):
            self._collect_due()
            self.changes += 1
        self._generation, self._address = node
        if self.changes in (self.replayed_for, active.replayed_for):
            return None
        active.replayed_for = self.changes
        return self._due + self._cancellations(active)

    def _collect_due(self) -> None:
        now = self._core.now
        unfinished = self._due if self.replayed_for != self.changes else []
        lines = [line for line in unfinished if line[-1] > now]
        for end, key, token, lease_end in self._releases:
            if end >= now:
                lines.append((b"R", token, key, max(end, lease_end)))
        self._due = list(dict.fromkeys(lines))[-_MAX_RELEASES:]

    def _cancellations(self, active: Connection) -> list[Line]:
        acquires = [(end, acquire) for end, acquire in self._abandoned if end > self._core.now]
        for _, acquire in acquires:
            active.give_up(acquire.to_give_up())
        return [(b"C", acquire.tag, acquire.key, end) for end, acquire in acquires]
