"""Acquiring any few members of a pool. The server chooses them."""

from __future__ import annotations

from collections.abc import Iterable

from .._arguments import Members, Terms
from .._errors import TOO_LONG, LockError, LockTimeout, rejection
from . import wire
from .acquire import Acquire
from .caller import Caller
from .connection import Attempt, Connection
from .history import Abandoned
from .hold import Holds
from .operation import Operation, Session
from .release import Cancel


class AcquireMembers(Acquire):
    """One acquire of a pool. Its key only describes the pool, and is never sent."""

    _interrupted = False  # A server may have stopped after it granted only some of the members.

    def __init__(self, table: Holds, caller: Caller, members: Members, terms: Terms) -> None:
        super().__init__(table, caller, members.label, terms)
        self.members = members

    def prepare(self, connection: Connection) -> None:
        connection.write(wire.members(self.members.keys, self.terms.limit))

    def line(self, tag: int, wait: float) -> bytes:
        take = b"+take=%d" % self.members.take if self.members.take > 1 else b""
        return b"A#%d%b%b %b -\n" % (tag, take, self.terms.note, wire.terms(self._lease, 1, wait))

    def is_answered_by(self, reply: wire.Reply) -> bool:
        if reply.kind == b"G":
            indexes = reply.grants().keys()
            return len(indexes) == self.members.take and max(indexes) < len(self.members.keys)
        return reply.kind != b"A" and reply.op() in (b"A", b"O", b"T")

    def read_grant(self, fields: bytes) -> tuple[bytes, bytes] | None:
        index, _, token = fields.partition(b":")
        keys = self.members.keys
        if not index.isdigit() or len(index) > 3 or int(index) >= len(keys):
            return None
        return keys[int(index)], token

    def discount_attempt(self) -> None:
        super().discount_attempt()
        self._interrupted = self.members.take > 1

    def _conclude(self, attempt: Attempt, reply: wire.Reply) -> None:
        if reply.kind == b"G":
            self._take(reply.grants(), attempt.sent)
            return

        self._last = None
        if reply.code == "denied":
            self._fail_as_denied(self._action_in(reply), attempt.connection, self.members.keys[0])
        else:
            self.fail(self._error(reply))

    def _take(self, tokens: dict[int, int], sent: float) -> None:
        keys = self.members.keys
        self.holds = tuple(self._new_hold(keys[index], tokens[index]) for index in sorted(tokens))
        self._abandon(key for index, key in enumerate(keys) if index not in tokens)
        self.give_up, self._last = (), None
        self._interrupted = False

        for hold in self.holds:
            hold.start_lease(self._lease, sent, waited=False)
        self._succeed()

    def _action_in(self, reply: wire.Reply) -> str:
        """Describe the request, and the member that a refusal names."""
        if reply.code and reply.key in self.members.keys:
            return f"{self.action()}: member {wire.text(reply.key)!r}"
        return self.action()

    def _error(self, reply: wire.Reply) -> LockError:
        action = self._action_in(reply)
        if reply.kind == b"T":
            waited = f"not granted within {self.terms.wait:g} s: " if self.terms.wait else ""
            cause = "too few members are free, or other callers are ahead"
            return LockTimeout(f"{action}: {waited}{cause}", wire.text(self.key))

        too_long = reply.code == "bad-lease" and self._lease > self.terms.lease
        return rejection(action, reply.code, f"at_least {TOO_LONG}" if too_long else "")

    def _abandon(self, keys: Iterable[bytes]) -> None:
        """Remember members that another node may have granted to an unanswered attempt."""
        if self.give_up:
            for key in keys:
                self.core.history.abandon(self._record()._replace(key=key))

    def _cancellations(self) -> list[Operation]:
        if not (self.give_up or self._last or self._interrupted):
            return []

        self._interrupted = False
        self._abandon(self.members.keys)
        return [_CancelMembers(self.core, self._record(), self.members)]


class _CancelMembers(Cancel):
    """Cancels at every member."""

    def __init__(self, core: Session, acquire: Abandoned, members: Members) -> None:
        super().__init__(core, acquire)
        self._members = members

    def prepare(self, connection: Connection) -> None:
        connection.write(wire.members(self._members.keys, 1))

    def encode(self, tag: int) -> bytes:
        return b"C#%d %d -\n" % (tag, self._target)

    def is_answered_by(self, reply: wire.Reply) -> bool:
        return reply.op() == b"C"
