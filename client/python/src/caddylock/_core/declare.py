"""Declaring a job, so that the server monitors its key."""

from .._arguments import Terms
from . import wire
from .connection import Attempt
from .operation import Session
from .request import Request

_MAX_PATIENCE = 5.0
_REASONS = {
    "too-many-jobs": "this client has too many jobs; retire one with 'caddylock unmonitor KEY'",
    "bad-key": "the key of a job must be UTF-8",
    "denied": "the access rules do not let this client acquire the key",
}


class Declare(Request):
    """Declares a granted key. It gives up early, because the job matters more than its alert."""

    kind, verb = b"Q", "monitor"

    def __init__(self, core: Session, key: bytes, terms: Terms, unstarted: bool = False) -> None:
        super().__init__(core, key)
        self._interval = terms.monitor
        self._outcome = b"+outcome=unstarted" if unstarted else b""
        self.end_by = core.now + min(_MAX_PATIENCE, terms.lease / 3, terms.at_most / 3)

    def encode(self, tag: int) -> bytes:
        interval = wire.time(self._interval)
        return b"Q#%d%b+monitor=%b %b\n" % (tag, self._outcome, interval, self.key)

    def answered(self, attempt: Attempt, reply: wire.Reply) -> None:
        self.finish(self.rejection(reply, _REASONS.get(reply.code, "")))
