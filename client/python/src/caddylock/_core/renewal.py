"""Renewing leases."""

from __future__ import annotations

import logging
from math import inf

from .._arguments import max_margin
from .._errors import NOT_HELD, LockError, LockReleased, Refused
from .._logging import reporting
from . import wire
from .connection import Attempt
from .hold import Hold
from .operation import Session
from .release import ReleaseHold
from .request import MAX_IN_TRANSIT, RETRY_INTERVAL, Request


class RenewToken(Request):
    """Renews any lock by key and token."""

    kind, verb = b"K", "renew"

    def __init__(self, core: Session, key: bytes, token: int, lease: float) -> None:
        super().__init__(core, key)
        self.token = token
        self.lease = lease

    def encode(self, tag: int) -> bytes:
        return b"K#%d %d %b %b\n" % (tag, self.token, wire.time(self.lease), self.key)


class Renewal(RenewToken):
    """Renews a lock of this client, for a new lease or else for its current one.

    The renewals of one lock run one at a time, so the client knows which the server applied last.
    """

    outlasts_refusal = True
    _began: float | None = None  # when its turn came
    _old_deadline = inf
    _old_margin = 0.0

    def __init__(self, hold: Hold, lease: float | None = None) -> None:
        super().__init__(hold.core, hold.key, hold.token, 0)
        self._hold = hold
        self._wanted = lease

    def begin(self) -> None:
        if self not in self._hold.renewals:
            self._hold.renewals += (self,)
        self.wake()

    def wake(self) -> None:
        hold = self._hold
        if hold.fate_at(self.core.now):
            tend(hold)
            self.finish(hold.error(hold.fate))
        elif self._began is not None:
            super().wake()
        elif hold.renewals[0] is self:
            self._old_deadline = hold.deadline
            self._old_margin = hold.margin
            self.lease = max(self._wanted or hold.lease, hold.keep_until - self.core.now)
            self.attempt_timeout = max(wire.MIN_TIME, min(self.attempt_timeout, hold.lease / 6))
            # A shorter renewal that arrived after this one would shorten the lease unnoticed.
            if self.lease > hold.shortest_in_transit:
                self.give_up, self.give_up_at = hold.in_transit, hold.patience_with_renewals()
            self._began = self.core.now
            super().begin()

    def encode(self, tag: int) -> bytes:
        # While the server may have executed an attempt, the earlier deadline applies.
        self._hold.deadline = min(self._hold.deadline, self.core.now + self.lease)
        self._hold.margin = min(self._hold.margin, max_margin(self.lease))
        self._hold.schedule()
        return super().encode(tag)

    def discount_attempt(self) -> None:
        super().discount_attempt()
        if not self.attempts:
            self._hold.deadline = self._old_deadline
            self._hold.margin = self._old_margin

    def answered(self, attempt: Attempt, reply: wire.Reply) -> None:
        hold = self._hold
        if self.give_up:
            hold.in_transit, hold.shortest_in_transit = (), inf
        if hold.fate_at(self.core.now):
            self.wake()
        elif reply.code in NOT_HELD:
            hold.end(reply.code)
        elif error := self.rejection(reply):
            self.discount_attempt()
            self.fail(error)
        else:
            hold.lease, hold.deadline = self._wanted or hold.lease, attempt.sent + self.lease
            hold.fit_margin(hold.lease)
            hold.renew_at = attempt.sent + hold.renewal_interval() if hold.renews else inf
            hold.failure = None
            self.finish()

    def fail(self, error: LockError) -> None:
        hold, now = self._hold, self.core.now
        hold.failure = error
        if now >= hold.renew_at:
            with reporting():
                logging.getLogger("caddylock").warning("could not %s", error)
            pause = min(RETRY_INTERVAL, hold.lease / 10 + wire.MIN_TIME)
            if isinstance(error, Refused):  # A refusal is likely to recur.
                pause = max(pause, (hold.deadline - now) / 10)
            hold.renew_at = now + pause
        elif hold.renews and hold.deadline < self._old_deadline:
            hold.renew_at = now
        self.finish(error)

    def finish(self, error: LockError | None = None) -> None:
        # A release interrupts a renewal, which is no failure.
        if self._began is not None and not self.ended and not isinstance(error, LockReleased):
            duration = self.core.now - self._began
            self._hold.caller.emit("renew", self.key, self.token, duration, error)
        super().finish(error)

    def end(self) -> None:
        super().end()
        hold = self._hold
        if self.in_transit:
            hold.in_transit = (hold.in_transit + self.in_transit)[-MAX_IN_TRANSIT:]
            hold.in_transit_since = self.core.now
            hold.shortest_in_transit = min(hold.shortest_in_transit, self.lease)
        hold.renewals = tuple(other for other in hold.renewals if other is not self)
        if hold.renewals:
            self.core.timers.set(hold.renewals[0], self.core.now)
        hold.schedule()


def tend(hold: Hold) -> None:
    """Renew or end a lock, if that is due."""
    fate = hold.fate_at(hold.core.now)
    if fate == "at-most":
        ReleaseHold(hold).start()
    elif fate:
        hold.end(fate)
    elif hold.core.now >= hold.renew_at and not hold.renewals:
        renewal = Renewal(hold)
        renewal.survives_close = True
        renewal.start()
    hold.schedule()
