"""Requests that a new active node may have missed."""

from __future__ import annotations

from collections import deque
from typing import TYPE_CHECKING, NamedTuple

from . import wire
from .connection import Attempt, Connection
from .request import Probe

if TYPE_CHECKING:
    from .core import Core

_RELEASE_WINDOW = 5.0
_MAX_RELEASES = 1 << 16
_MAX_ABANDONED = 1024
# A replay can have tens of thousands of releases, and new requests must not queue behind them.
_BATCH = 64
_BATCH_PAUSE = 0.001


class Abandoned(NamedTuple):
    """An acquire with an unanswered attempt, which a partitioned node may have granted."""

    key: bytes
    tag: int
    lease: float
    unanswered: tuple[Connection, ...]
    last: Connection | None


class History:
    """Remembers releases and abandoned acquires, and replays them after a failover."""

    def __init__(self, core: Core) -> None:
        self._core = core
        self._releases: deque[tuple[float, bytes, int]] = deque(maxlen=_MAX_RELEASES)
        self._abandoned: deque[tuple[float, Abandoned]] = deque(maxlen=_MAX_ABANDONED)
        self._generation: int = 0  # of the latest active node
        self._address: str = ""
        self._changes = 0
        self.replayed_for = 0  # the last change whose replay has completed

    def released(self, key: bytes, token: int) -> None:
        """Remember a release. A node that crashes may have confirmed it without replicating it."""
        now, releases = self._core.now, self._releases
        releases.append((now + _RELEASE_WINDOW, key, token))
        while releases[0][0] < now:
            releases.popleft()

    def abandon(self, acquire: Abandoned | None) -> None:
        """Remember an acquire for the length of its lease."""
        if acquire:
            self._abandoned.append((self._core.now + acquire.lease, acquire))

    def replay_if_needed(self, active: Connection) -> None:
        """Start a replay on each connection to a new active node, until one completes."""
        if (-active.generation, active.address) > (-self._generation, self._address):
            return
        node = active.generation, active.address
        if self._generation and node != (self._generation, self._address):
            self._changes += 1
        self._generation, self._address = node
        if self._changes not in (self.replayed_for, active.replayed_for):
            active.replayed_for = self._changes
            self._cancel_abandoned(active)
            now = self._core.now
            _Replay(active, [(k, token) for end, k, token in self._releases if end >= now]).wake()

    def _cancel_abandoned(self, active: Connection) -> None:
        for end, acquire in self._abandoned:
            if end > self._core.now:
                active.give_up(acquire.unanswered)
                if acquire.last and acquire.last.error:
                    active.give_up([acquire.last])
                active.write(b"C#%d %d %b\n" % (next(self._core.tags), acquire.tag, acquire.key))


class _Replay:
    """Sends releases again. The newest go first, because they are the likeliest to be missing."""

    def __init__(self, connection: Connection, releases: list[tuple[bytes, int]]) -> None:
        self._connection = connection
        self._releases = releases
        self._barrier = _Barrier(connection)

    def wake(self) -> None:
        connection = self._connection
        if connection.error or connection.draining:
            return
        for _ in range(min(_BATCH, len(self._releases))):
            connection.release_blindly(*self._releases.pop())
        if self._releases:
            connection.core.timers.set(self, connection.core.now + _BATCH_PAUSE)
        else:
            self._barrier.start()


class _Barrier(Probe):
    """Completes a replay by cancelling an acquire that never existed.

    That needs no access right. A ping would not do, because a server answers pings even while it
    buffers or redirects other requests.
    """

    kind = b"C"
    attempt_timeout = 5.0

    def __init__(self, connection: Connection) -> None:
        super().__init__(connection, b"-")
        self._change = connection.replayed_for

    def encode(self, tag: int) -> bytes:
        return b"C#%d %d -\n" % (tag, tag)

    def replied(self, attempt: Attempt, reply: wire.Reply) -> None:
        if not reply.retryable:
            self.core.history.replayed_for = max(self.core.history.replayed_for, self._change)
        self.finish()
