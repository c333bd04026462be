"""Questions about a key."""

from .._errors import ACQUIRE_DENIED, UNKNOWN_TOKEN
from .._state import Holder, Status
from . import wire
from .connection import Attempt
from .operation import Session
from .request import Probe, Request


class Query(Request):
    """Asks for the state of a key."""

    kind, verb = b"Q", "query"
    status = Status(0, 0, 0)

    def encode(self, tag: int) -> bytes:
        return b"Q#%d %b\n" % (tag, self.key)

    def answered(self, attempt: Attempt, reply: wire.Reply) -> None:
        if not reply.code:
            token, left, waiters = reply.fields
            self.status = Status(int(token), float(left), int(waiters))
        super().answered(attempt, reply)


class Who(Request):
    """Asks who holds a key."""

    kind, verb = b"W", "query the holder of"
    reply: wire.Reply | None = None
    limit: float = 1
    """The limit of the acquire whose obstacle the server should name."""

    def encode(self, tag: int) -> bytes:
        return b"K#%d 0 who%b %b\n" % (tag, wire.limit(self.limit), self.key)

    def answered(self, attempt: Attempt, reply: wire.Reply) -> None:
        self.reply = reply
        super().answered(attempt, reply)

    def holder(self) -> Holder | None:
        """Return the holder that the server named."""
        if not self.reply or self.reply.kind != b"W" or self.reply.fields[1] == b"0":
            return None
        token, holders, age, name = self.reply.fields
        shown = "" if name == b"-" else name.decode()
        return Holder(shown, int(token), int(holders), float(age), self.reply.note())


class Rank(Who):
    """Asks for the place of a token among the holders of a key, from 1 for the smallest token."""

    verb = "ask for the rank in"

    def __init__(self, core: Session, key: bytes, token: int) -> None:
        super().__init__(core, key)
        self._token = token

    def encode(self, tag: int) -> bytes:
        return b"K#%d+rank=%d 0 who %b\n" % (tag, self._token, self.key)

    def place(self) -> tuple[int, int] | None:
        """Return the rank and the number of holders, or None if the server has named no rank.

        The rank is 0 if the token does not hold the key.
        """
        if not self.reply or self.reply.kind != b"W":
            return None
        rank = self.reply.rank()
        return None if rank is None else (rank, int(self.reply.fields[1]))


class Lookup(Probe, Who):
    """Asks briefly who holds a key, because the answer only improves an error message."""

    attempt_timeout = 0.5


class DenialLookup(Probe):
    """Asks briefly why an acquire was denied. Any key shows whether the token is still known."""

    kind, verb = b"B", "explain the denial of"
    attempt_timeout = Lookup.attempt_timeout

    def encode(self, tag: int) -> bytes:
        return b"Q#%d+why %b\n" % (tag, self.key)

    def is_answered_by(self, reply: wire.Reply) -> bool:
        return reply.op() in (b"B", b"Q") if reply.tag else False

    def cause(self) -> str:
        """Return the cause that the server named, or else the likely ones."""
        if self.reply and self.reply.fields[3:] == (b"unknown-access-token",):
            return UNKNOWN_TOKEN
        return ACQUIRE_DENIED
