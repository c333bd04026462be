"""The state of granted locks."""

from __future__ import annotations

import logging
from collections.abc import Callable
from math import inf

from .._arguments import Terms, max_margin
from .._errors import (
    CLOSED,
    NOT_HELD,
    LockError,
    LockLost,
    LockReleased,
    LossReason,
    Refused,
    ReleasedByClose,
)
from .._logging import reporting
from . import wire
from .caller import Caller
from .connection import Connection
from .history import Abandoned
from .operation import Operation, Session

LOSSES = {
    **NOT_HELD,
    "expired": "the lease ran out before a server confirmed a renewal",
    "at-most": "it reached the time of at_most",
    "copied": "it belongs to another process that was restored from the same snapshot",
    "forked": "it belongs to the parent of this forked process",
}


class Hold:
    """A lock from its grant to its end. Any thread may call `fate_at`, `error` and `listen`."""

    releaser: object = None  # the mark of the only release that may send
    released_by_token = False  # by the client's `release`, which does not end the lock itself
    granted_at: float | None = None  # the start of the hook's "hold" event
    failure: LockError | None = None  # of the renewals since the last successful one
    abandoned: Abandoned | None = None
    keep_until = -inf  # Every lease must reach this instant.
    unstarted = False  # The acquire of several keys has failed, so the grant is no run of a job.
    renewals: tuple[Operation, ...] = ()  # Only the first is being sent.
    in_transit: tuple[Connection, ...] = ()  # They may still carry renewals.
    shortest_in_transit = inf
    in_transit_since = -inf  # when the last of those renewals ended
    _end_reported = False

    def __init__(self, holds: Holds, caller: Caller, key: bytes, token: int, terms: Terms) -> None:
        self._holds = holds
        self.core = core = holds.core
        self.caller = caller
        self.key = key
        self.token = token
        self.lease = terms.lease
        self.margin = self._wanted_margin = terms.margin
        self.limit = terms.limit  # the most holders that it tolerates
        self.renews = terms.renew
        self.fate = ""  # "released", "detached", "closed" or one of LOSSES. Callers may set it.
        self.dismissed = False  # The client is closing. The holder knows, but renewals may go on.
        self.deadline = self.renew_at = self.release_at = inf
        self._client_id = core.identity.id
        self._listeners: list[Callable[[], object]] = []

    def start_lease(self, lease: float, earliest: float, waited: bool) -> bool:
        """Start a lease that began between earliest and now. Report whether its end is a guess.

        The two are far apart if the acquire waited on a quiet connection. The lock is then renewed
        at once to learn its deadline, and until then half of the time until the loss is assumed to
        remain. A grant that took over half of that time counts as a guess too, because a renewal
        that is as slow would come too late.
        """
        now = self.core.now
        half = (lease - self.margin) / 2
        guessed = waited and now - earliest > half
        self.deadline = (now - half if guessed else earliest) + lease
        if now - earliest > self.lease / 10:
            self.renew_at = now
        elif self.renews:
            self.renew_at = earliest + self.renewal_interval()
        self._holds.add(self)
        self.schedule()
        return guessed

    def patience_with_renewals(self) -> float:
        """Return when to give up the connections that may still carry renewals.

        Their server may only be slow, so they get as long as a ping. The lock matters more than a
        connection, so they get at most half of its time.
        """
        now = self.core.now
        half_time = now + (self.deadline - self.margin - now) / 2
        return min(self.in_transit_since + self.core.settings.ping_timeout, half_time)

    def renewal_interval(self) -> float:
        """Return the pause that leaves two thirds of the lease for an outage, before the margin."""
        return self.lease / 3 - self.margin

    def fit_margin(self, lease: float) -> None:
        """Limit the margin to what a new lease allows."""
        self.margin = min(self._wanted_margin, max_margin(lease))

    def schedule(self) -> None:
        """Set the timer after a change of any instant."""
        if not self.fate:
            renew_at = inf if self.renewals else self.renew_at
            self.core.timers.set(self, min(renew_at, self.deadline - self.margin, self.release_at))

    def fate_at(self, now: float) -> str:
        """Return why the lock is over, or "". It does not rely on timers, which may be starved."""
        expiry = self.deadline - self.margin
        if not self.fate and (now >= expiry or now >= self.release_at):
            self.fate = "expired" if expiry < self.release_at else "at-most"
        return self.fate

    def ending_at(self, now: float) -> str:
        """Return why the holder must stop, or ""."""
        expiry = self.deadline - self.margin
        if not (self.fate or self.dismissed) and now < expiry and now < self.release_at:
            return ""
        return self.fate_at(now) or ("closed" if self.dismissed else "")

    def is_disowned(self) -> bool:
        """Report whether the lock was granted to an ID that the client has given up."""
        return self._client_id != self.core.identity.id

    def _cause(self) -> LockError | None:
        """Return what has kept the renewals from succeeding."""
        router = self.core.router
        if self.renewals and not (router.usable and isinstance(self.failure, Refused)):
            return router.unavailable(f"renew {wire.text(self.key)!r}")
        return self.failure

    def error(self, fate: str) -> LockError:
        """Return a new exception for a fate."""
        key = wire.text(self.key)
        subject = f"the lock on {key!r} (token {self.token})"
        if fate in LOSSES:
            cause = self._cause() if fate == "expired" else None
            message = f"{subject} was lost: {LOSSES[fate]}" + (f": {cause}" if cause else "")
            lost = LockLost(message, key, self.token, LossReason(fate))
            lost.__cause__ = cause
            return lost
        if fate == "closed":
            return ReleasedByClose(f"{subject} has ended: {CLOSED}")
        return LockReleased(f"{subject} was already {fate}")

    def taken_away(self) -> bool:
        """Report whether the lock has ended without its holder asking for that."""
        return self.dismissed or self.fate not in ("", "released", "detached")

    def listen(self, listener: Callable[[], object]) -> None:
        """Call listener at least once if the lock is taken away."""
        self._listeners.append(listener)
        if self.taken_away():
            listener()

    def wake(self) -> None:
        """Renew or end the lock, if that is due."""
        self._holds.tend(self)

    def dismiss(self) -> None:
        """Tell the holder that the client is closing."""
        if not self.fate:
            self.dismissed = True
        self._notify()

    def end(self, fate: str) -> None:
        """End the lock in this client. An earlier fate stays."""
        core = self.core
        self.fate = self.fate or ("closed" if self.dismissed and fate == "released" else fate)
        core.timers.clear(self)
        if self.fate == "expired":
            self.failure = self._cause()
        for renewal in self.renewals:
            renewal.finish(self.error(self.fate))
        # The report comes first, because a holder may exit as soon as it is told. The lock stays
        # listed until then, so that `Core.recover` finds it after an exception.
        if self.token in self._holds and not self._end_reported:
            self._end_reported = True
            self._report_end()
        self._notify()
        self._listeners = []
        self._holds.remove(self)
        if core.closing:
            core.timers.set(core, core.now)

    def _report_end(self) -> None:
        loss = self.error(self.fate) if self.fate in LOSSES else None
        if loss:
            with reporting():
                logging.getLogger("caddylock").warning("%s", loss)
        if self.granted_at is not None:
            self.caller.emit("hold", self.key, self.token, self.core.now - self.granted_at, loss)

    def _notify(self) -> None:
        if self.taken_away():
            while self._listeners:
                self._listeners.pop()()
            for block in self.caller.blocks.copy():
                block.lock_ended()


class Holds(dict[int, Hold]):
    """The locks of a session, by token."""

    def __init__(self, core: Session, tend: Callable[[Hold], None]) -> None:
        self.core = core
        self.tend = tend  # sends the renewal or the release that is due
        self.by_key: dict[bytes, list[Hold]] = {}

    def add(self, hold: Hold) -> None:
        """List a lock."""
        self[hold.token] = hold
        self.by_key.setdefault(hold.key, []).append(hold)

    def held_by(self, flow: object, key: bytes) -> list[Hold]:
        """Return the locks that a thread or task has on a key."""
        return [h for h in self.by_key.get(key, ()) if h.caller.flow == flow and not h.fate]

    def remove(self, hold: Hold) -> None:
        """Unlist a lock, if it is listed."""
        if not self.pop(hold.token, None):
            return
        if others := [other for other in self.by_key.pop(hold.key, ()) if other is not hold]:
            self.by_key[hold.key] = others
