"""Releasing locks and cancelling acquires."""

from __future__ import annotations

import logging
from collections.abc import Sequence
from math import inf

from .._arguments import DEFAULT_TERMS
from .._errors import NOT_HELD, LockError
from .._logging import reporting
from . import wire
from .connection import Attempt, Connection
from .history import Abandoned
from .hold import Hold, Holds
from .operation import Group, Session
from .request import FIRST_ATTEMPT_TIMEOUT, LATE, Request

RELEASE_TIMEOUT = 5.0
# An interrupt may end only a block's wait for work elsewhere. That work gets as long as a closing
# client waits for a block, and then a short lease.
_KEPT_AFTER_INTERRUPT = RELEASE_TIMEOUT + 2.0
# By default a server keeps a silent waiter for client_timeout plus reconnect_grace.
_WAITER_EXPIRY = 20.0


class _Cleanup(Request):
    """A request that frees a key. It may have no caller, so it logs its failure."""

    survives_close = True
    search_timeout = wire.MAX_TIME  # end_by applies instead

    def fail(self, error: LockError) -> None:
        self._warn(error)
        self.finish(error)

    def _warn(self, cause: object) -> None:
        with reporting():
            logging.getLogger("caddylock").warning(
                "%r may stay locked until its lease expires: %s", wire.text(self.key), cause
            )


class Release(_Cleanup):
    """Releases any lock by key and token. If it knows the lease, it goes on until that ends."""

    kind, verb = b"R", "release"
    _replay_until = -inf

    def __init__(self, holds: Holds, key: bytes, token: int) -> None:
        super().__init__(holds.core, key)
        self.token = token
        self._holds = holds

    def begin(self) -> None:
        now, own = self.core.now, self._holds.get(self.token)
        self._set_deadlines(now, own.deadline if own else now)
        if not own:
            self._replay_until = now + DEFAULT_TERMS.lease
        elif own.key == self.key:
            own.released_by_token = True
        super().begin()

    def _set_deadlines(self, began: float, lease_end: float) -> None:
        self.report_by = began + RELEASE_TIMEOUT
        self.end_by = self._replay_until = max(self.report_by, lease_end)

    def overdue(self) -> None:
        super().overdue()
        self.survives_close = False  # The caller has waited, so closing does not wait again.
        if self.core.closing:
            self.end_by = self.core.now

    def encode(self, tag: int) -> bytes:
        return b"R#%d %d %b\n" % (tag, self.token, self.key)

    def answered(self, attempt: Attempt, reply: wire.Reply) -> None:
        # "Not held" is a success if an earlier attempt may have released the lock.
        if not reply.code or (reply.code in NOT_HELD and self.attempts > 1):
            if self.kind == b"R":
                self.core.history.released(self.key, self.token, self._replay_until)
            self.finish()
        elif reply.code not in NOT_HELD and (error := self.rejection(reply)):
            self.fail(error)
        else:
            self.finish(self.rejection(reply))


class ReleaseHold(Release):
    """Ends and releases a lock of this client.

    Within the time of at_least, or soon after the client has interrupted the lock's block, it sends
    a final renewal instead. Its error is that of the request. An earlier end of the lock shows in
    the lock's fate.
    """

    outlasts_refusal = True
    _mark: object = None  # stands for this release without making a reference cycle
    _began: float | None = None  # It stays None if there is nothing to send.
    _free_at = -inf
    _facts = b""
    _to_abandon: Abandoned | None = None
    _changes_before = inf  # of the active node; noted only if there is an acquire to abandon

    def __init__(self, hold: Hold) -> None:
        # Calling the inherited constructors would slow every release.
        self.core, self.key, self.token, self.hold = hold.core, hold.key, hold.token, hold
        self.started = self.reported = self.ended = False
        self.error = self.on_report = None

    def begin(self) -> None:
        hold, now = self.hold, self.core.now
        fate = hold.fate_at(now)
        self._mark = self._mark or object()
        hold.releaser = hold.releaser or self._mark
        hold.end("released")
        if hold.releaser is not self._mark or fate == "detached" or hold.is_disowned():
            self.finish()
            return
        self._free_at = max(hold.keep_until, self._end_of_unseen_work())
        if self._free_at > now:
            self.kind, self.give_up = b"K", hold.in_transit
            # The last attempt must get its reply while the caller still waits.
            last_attempt = now + RELEASE_TIMEOUT - FIRST_ATTEMPT_TIMEOUT
            self.give_up_at = min(hold.patience_with_renewals(), last_attempt)
            self.prefer = hold.in_transit[-1] if hold.in_transit else None
        elif hold.abandoned:
            self._to_abandon = hold.abandoned
            self._changes_before = self.core.history.changes
        if fate in NOT_HELD:
            self.finish()
            return
        self._began = now
        self.note_outcome()
        self._set_deadlines(now, hold.deadline)
        if fate == "expired":  # An unanswered renewal may have extended the lease.
            self.report_by, self.end_by = now + self.attempt_timeout, now + hold.lease
        Request.begin(self)
        if fate:
            self._abandon()
            self.report()

    def _abandon(self) -> None:
        """Let replays cancel the lock's acquire, once the caller has its outcome.

        An earlier cancellation could overtake the release, which would then report a loss.
        """
        acquire, self._to_abandon = self._to_abandon, None
        self.core.history.abandon(acquire)

    def overdue(self) -> None:
        self._abandon()
        super().overdue()

    def answered(self, attempt: Attempt, reply: wire.Reply) -> None:
        acquire = self.hold.abandoned
        if acquire and self.core.history.changes > self._changes_before:
            # A node became active during the release, so its replay has missed the acquire.
            Cancel(self.core, acquire._replace(unanswered=acquire.to_give_up(), last=None)).start()
        super().answered(attempt, reply)

    def note_outcome(self) -> None:
        """Fix the outcome that every attempt reports, if the lock has one."""
        hold = self.hold
        if hold.unstarted:
            self._facts = b"+outcome=unstarted"
        elif hold.caller.outcome is not None:
            outcome = b"failed" if hold.taken_away() else hold.caller.outcome
            self._facts = b"+outcome=" + outcome if outcome else b""

    def _end_of_unseen_work(self) -> float:
        """Return until when the key must cover work that an interrupted block has left behind."""
        hold = self.hold
        end = hold.caller.interrupted_at + _KEPT_AFTER_INTERRUPT
        if hold.fate == "expired" and end > -inf:
            end = max(end, hold.deadline)  # The work was promised the whole margin.
        return min(end, hold.release_at)

    def adopt(self, attempt: Attempt) -> None:
        self.hold.releaser = self._mark = object()
        self.hold.end("released")
        self._set_deadlines(attempt.sent, self.hold.deadline)
        super().adopt(attempt)

    def finish(self, error: LockError | None = None) -> None:
        if self._to_abandon:
            self._abandon()
        began, self._began = self._began, None
        if began is not None:
            self.hold.caller.emit("release", self.key, self.token, self.core.now - began, error)
        super().finish(error)

    def disown(self) -> None:
        self.finish(self.hold.error("copied"))

    def encode(self, tag: int) -> bytes:
        ends_run = self.hold.keep_until > -inf
        facts = b"+final" + self._facts if ends_run else self._facts
        if self.kind == b"R":
            return b"R#%d%b %d %b\n" % (tag, facts, self.token, self.key)
        rest = wire.time(self._free_at - self.core.now)
        return b"K#%d%b %d %b %b\n" % (tag, facts, self.token, rest, self.key)

    def rejection(self, reply: wire.Reply, detail: str = "") -> LockError | None:
        if reply.code in NOT_HELD:
            return self.hold.error(reply.code)
        return super().rejection(reply, detail)


class ReleaseAll(Group):
    """Releases several locks of this client together."""

    def __init__(self, holds: Sequence[Hold]) -> None:
        self.parts = parts = [ReleaseHold(hold) for hold in holds]
        super().__init__(holds[0].core, lambda: parts)


class Cancel(_Cleanup):
    """Removes an acquire from the server, whether it waits there or was granted.

    A late attempt costs its connection, because the acquire may still be in transit there. A redial
    would add to the load of a slow server, so the attempt gets as long as a ping. A client that is
    closing has no such time, and must still free the key behind a half-open connection.
    """

    kind, verb = b"C", "cancel the acquire of"
    outlasts_refusal = True

    def __init__(self, core: Session, acquire: Abandoned) -> None:
        super().__init__(core, acquire.key)
        self._target = acquire.tag
        self.prefer = self._acquired_on = acquire.last
        self.give_up = (*acquire.unanswered, acquire.last) if acquire.last else acquire.unanswered
        self.end_by = core.now + _WAITER_EXPIRY + acquire.lease
        if not core.closing:
            self.attempt_timeout = max(FIRST_ATTEMPT_TIMEOUT, core.settings.ping_timeout)

    def _use(self, connection: Connection) -> None:
        # An attempt on any other connection would end the acquire's with an X.
        if self._acquired_on and self._acquired_on in self.core.router.usable:
            connection = self._acquired_on
        super()._use(connection)

    def hurry(self) -> None:
        self.attempt_timeout = FIRST_ATTEMPT_TIMEOUT
        if self.current:
            self.reply_by = self.current.sent + FIRST_ATTEMPT_TIMEOUT
            self._sleep(self.reply_by)

    def encode(self, tag: int) -> bytes:
        return b"C#%d %d %b\n" % (tag, self._target, self.key)

    def disown(self) -> None:
        self.finish()

    def late(self, attempt: Attempt) -> None:
        self.give_up += (attempt.connection,)
        attempt.connection.close(LATE)
