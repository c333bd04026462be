"""Requests that a new active node may have missed."""

from __future__ import annotations

from collections import deque
from functools import partial
from typing import TYPE_CHECKING, NamedTuple

from .connection import Connection
from .request import RETRY_INTERVAL, Probe

if TYPE_CHECKING:
    from .core import Core

_RELEASE_WINDOW = 5.0
_MAX_RELEASES = 1 << 16
_MAX_ABANDONED = 1024
# A replay can have tens of thousands of releases, and new requests must not queue behind them.
_BATCH = 64
_BATCH_PAUSE = 0.001

_Line = tuple[bytes, int, bytes]  # R and a token, or C and a tag, and then the key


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
            now = self._core.now
            releases = [(b"R", token, key) for end, key, token in self._releases if end >= now]
            _Replay(self, active, releases + self._cancellations(active)).wake()

    def _cancellations(self, active: Connection) -> list[_Line]:
        acquires = [acquire for end, acquire in self._abandoned if end > self._core.now]
        for acquire in acquires:
            active.give_up(acquire.unanswered)
            if acquire.last and acquire.last.error:
                active.give_up([acquire.last])
        return [(b"C", acquire.tag, acquire.key) for acquire in acquires]


class _Replay:
    """Sends requests again until a node has executed each.

    The last go first, because the newest are the likeliest to be missing.
    """

    def __init__(self, history: History, connection: Connection, lines: list[_Line]) -> None:
        self._history = history
        self._connection = connection
        self._change = connection.replayed_for
        self._lines = lines
        self._missing = len(lines)

    def wake(self) -> None:
        connection, core = self._connection, self._connection.core
        if connection.error or connection.draining or connection.replayed_for != self._change:
            return
        for _ in range(min(_BATCH, len(self._lines))):
            repeat = _Repeat(connection, self._lines.pop())
            repeat.then(partial(self._answered, repeat))
        if self._lines:
            core.timers.set(self, core.now + _BATCH_PAUSE)
        elif not self._missing:
            self._history.replayed_for = max(self._history.replayed_for, self._change)

    def _answered(self, repeat: _Repeat) -> None:
        connection, core = self._connection, self._connection.core
        if repeat.reply and repeat.reply.kind == b"M":
            connection.replayed_for = 0  # The replay starts over if this node becomes active again.
        elif not repeat.reply or repeat.reply.retryable:
            self._lines.append(repeat.line)
            core.timers.set(self, core.now + RETRY_INTERVAL)
        else:
            self._missing -= 1
            if not self._missing:
                self.wake()


class _Repeat(Probe):
    """One request of a replay."""

    survives_close = True
    attempt_timeout = 5.0

    def __init__(self, connection: Connection, line: _Line) -> None:
        self.line = line
        self.kind, self._number, key = line
        super().__init__(connection, key)

    def encode(self, tag: int) -> bytes:
        return b"%b#%d %d %b\n" % (self.kind, tag, self._number, self.key)
