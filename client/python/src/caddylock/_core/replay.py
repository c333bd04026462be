"""Sending the history to a new active node."""

from __future__ import annotations

from functools import partial

from .connection import Connection
from .history import Line
from .operation import Session
from .request import RETRY_INTERVAL, Probe

# A replay can have tens of thousands of releases, and new requests must not queue behind them.
_BATCH = 64
_BATCH_PAUSE = 0.001


class Replay:
    """Sends requests again until a node has executed each, or its lease would have ended.

    The last go first, because the newest are the likeliest to be missing.
    """

    def __init__(self, core: Session, connection: Connection, lines: list[Line]) -> None:
        self._core = core
        self._history = core.history
        self._connection = connection
        self._change = connection.replayed_for
        self._lines = lines
        self._missing = len(lines)

    def wake(self) -> None:
        connection, core = self._connection, self._core
        if connection.error or connection.draining or connection.replayed_for != self._change:
            return
        for _ in range(min(_BATCH, len(self._lines))):
            repeat = _Repeat(core, connection, self._lines.pop())
            repeat.then(partial(self._answered, repeat))
        if self._lines:
            core.timers.set(self, core.now + _BATCH_PAUSE)
        elif not self._missing:
            self._history.replayed_for = max(self._history.replayed_for, self._change)

    def _answered(self, repeat: _Repeat) -> None:
        connection, core = self._connection, self._core
        if repeat.reply and repeat.reply.retryable:
            core.router.declined(connection, repeat.reply)  # An idle client has no other request.
        if repeat.reply and repeat.reply.kind == b"M":
            connection.replayed_for = 0  # The replay starts over if this node becomes active again.
        elif (not repeat.reply or repeat.reply.retryable) and core.now < repeat.lease_end:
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

    def __init__(self, core: Session, connection: Connection, line: Line) -> None:
        self.line = line
        self.kind, self._number, key, self.lease_end = line
        super().__init__(core, connection, key)

    def encode(self, tag: int) -> bytes:
        return b"%b#%d %d %b\n" % (self.kind, tag, self._number, self.key)
