"""Acquiring one key or several."""

from __future__ import annotations

import logging
from collections.abc import Callable
from math import ceil, inf

from .._arguments import Terms
from .._errors import (
    TOO_LONG,
    AcquireCancelled,
    LeaseTooShort,
    LockError,
    LockTimeout,
    Unavailable,
    rejection,
)
from .._logging import reporting, unmonitored
from . import wire
from .caller import Caller
from .connection import Attempt, Connection
from .declare import Declare
from .history import Abandoned
from .hold import Hold, Holds
from .operation import Group, Operation
from .queries import DenialLookup, Lookup
from .release import Cancel, ReleaseHold
from .renewal import Renewal
from .request import LATE, Request

# An acquire that has waited on a connection for this long treats its break as a new outage.
_STABLE_AFTER = 1.0
_CLEANUP_TIMEOUT = 1.0  # A failed acquire waits this long for the server to confirm its cleanup.
_DOUBT_AFTER_POWER_CUT = 60.0  # A longer doubt needs an operator.
_LONGEST_LIMIT = 365 * 86400.0  # A longer wait, such as a candidate's, counts as unlimited.
# A takeover or a pause costs one or two grants, but a lease that is too short costs all.
_MAX_LATE_GRANTS = 5
_NOT_REENTRANT = "locks are not reentrant"


class Acquisition(Operation):
    """An operation that ends with `holds`, or else holds nothing."""

    terms: Terms
    caller: Caller
    key: bytes  # the first that the caller has named
    holds: tuple[Hold, ...] = ()
    declares = True  # False for one key of several

    def withdraw(self) -> list[Operation]:
        """End the operation, even after its success. Return the cleanups to start."""
        self.end()
        holds, self.holds = self.holds, ()
        for hold in holds:
            hold.keep_until = -inf  # No work has run.
        return [ReleaseHold(hold) for hold in holds]

    def fail(self, error: LockError) -> None:
        if self.ended:
            return
        cleanups = self.withdraw()
        patience = 0 if isinstance(error, Unavailable) else _CLEANUP_TIMEOUT
        Group(self.core, lambda: cleanups, patience).then(lambda: self.report(error))

    def orphan(self) -> None:
        Group(self.core, self.withdraw).start()

    def _after(self, step: Operation, proceed: Callable[[], object]) -> None:
        step.then(lambda: self.ended or proceed())

    def _succeed(self) -> None:
        if self.terms.at_most < inf:
            for hold in self.holds:
                hold.release_at = self.core.now + self.terms.at_most
                hold.schedule()
        if self.terms.monitor and self.declares:
            declare = Declare(self.core, self.key, self.terms)
            self._after(declare, lambda: self._declared(declare.error))
        else:
            self.finish()

    def _declared(self, error: LockError | None) -> None:
        if error:
            with reporting():
                unmonitored.warning("the job may not be monitored: %s", error)
        self.finish()


class Acquire(Acquisition, Request):
    """Acquires one key. All attempts have one tag, so the server sees them as one acquire."""

    kind, verb = b"A", "acquire"
    wait_until: float | None = None
    _tag = 0
    _began: float | None = None  # until the hook has been told
    _waits = False  # The current attempt may queue.
    _decided = False  # The final reply has arrived.
    _last: Connection | None = None  # It carries the current attempt, or carried the grant.
    _late_grants: tuple[float, ...] = ()  # how long each grant took that needed a confirmation

    def __init__(
        self, table: Holds, caller: Caller, key: bytes, terms: Terms, provisional: bool = False
    ) -> None:
        """A provisional key waits for later ones. It is always renewed, and has no bounds yet."""
        # Calling the inherited constructors would slow every acquire.
        self.core, self.key, self.caller = table.core, key, caller
        self.started = self.reported = self.ended = False
        self.error = self.on_report = None
        self._table = table
        self.terms = terms
        self._provisional = provisional

    @property
    def _lease(self) -> float:
        return self.terms.lease if self._provisional else max(self.terms.lease, self.terms.at_least)

    def new_tag(self) -> int:
        return self._tag

    def begin(self) -> None:
        self._tag = self._tag or self.core.new_acquire_tag()
        if self._began is None:
            self._began = self.core.now
            self._warn_of_reentry()
        if self.wait_until is None:
            self.wait_until = self.core.now + self.terms.wait
        super().begin()

    def _warn_of_reentry(self) -> None:
        holds, settings = self._table.by_key.get(self.key), self.core.settings
        if not holds or not self.terms.wait or settings.warned_of_reentry:
            return
        own = [hold.limit for hold in self._table.held_by(self.caller.flow, self.key)]
        if len(own) >= min([self.terms.limit, *own]):
            settings.warned_of_reentry = True
            with reporting():
                logging.getLogger("caddylock").warning(
                    "%s: this thread or task holds the key and waits for itself: %s",
                    self.action(),
                    _NOT_REENTRANT,
                )

    def _emit(self, error: LockError | None) -> None:
        began, self._began = self._began, None
        if began is None:
            return

        duration = self.core.now - began
        if error:
            self.caller.emit("acquire", self.key, 0, duration, error)
        else:
            for hold in self.holds:
                self.caller.emit("acquire", hold.key, hold.token, duration, None)

    def _send(self, connection: Connection) -> None:
        self._last = connection
        super()._send(connection)

    def encode(self, tag: int) -> bytes:
        wait = max(0, (self.wait_until or 0) - self.core.now)
        self._expect(wait)
        return self.line(tag, wait)

    def line(self, tag: int, wait: float) -> bytes:
        """Return the line of an attempt with this wait."""
        terms = wire.terms(self._lease, self.terms.limit, wait)
        offer = b"+offer" if self.terms.offer else b""
        return b"A#%d%b%b %b %b\n" % (tag, offer, self.terms.note, terms, self.key)

    def read_grant(self, fields: bytes) -> tuple[bytes, bytes] | None:
        """Return the key and the unchecked token in a grant of one key, if that key was wanted."""
        token, _, key = fields.partition(b" ")
        return (key, token) if key == self.key else None

    def _expect(self, wait: float) -> None:
        self._waits = wait > 0
        self.attempt_timeout = wait + self.core.settings.ping_timeout

    def adopt(self, attempt: Attempt) -> None:
        self._tag, self._last = attempt.tag, attempt.connection
        self.wait_until = attempt.sent + self.terms.wait
        self._expect(self.terms.wait)
        super().adopt(attempt)

    def wake(self) -> None:
        if not self._decided:
            super().wake()

    def can_resume(self) -> bool:
        return not (self.ended or self._decided)

    def late(self, attempt: Attempt) -> None:
        attempt.connection.close(LATE)  # The server may still answer pings.

    def replied(self, attempt: Attempt, reply: wire.Reply) -> None:
        if reply.retryable and self._waits_for(reply.doubt()):
            self.doubt_end = self.core.now + reply.doubt()
        super().replied(attempt, reply)

    def _waits_for(self, doubt: float) -> bool:
        """Report whether to wait for a server that grants nothing for that much longer."""
        if not doubt or self.core.settings.unavailable_after_set:
            return False
        wait = (self.wait_until or 0) - self.core.now
        if wait > _LONGEST_LIMIT:  # A server that keeps restarting names a new end each time.
            return doubt <= _DOUBT_AFTER_POWER_CUT and self.doubt_end == -inf
        return doubt <= wait

    def discount_attempt(self) -> None:
        self._last = None

    def unanswered(self, attempt: Attempt) -> None:
        if attempt.sent + _STABLE_AFTER <= self.core.now < self.reply_by:
            self.restart_search()
        super().unanswered(attempt)
        self.give_up, self._last = self.in_transit, None

    def _record(self) -> Abandoned:
        return Abandoned(self.key, self._tag, self._lease, self.give_up, self._last)

    def answered(self, attempt: Attempt, reply: wire.Reply) -> None:
        if reply.kind == b"O":  # The server takes silence on this connection for a dead client.
            self.restart_search()
            self._use(attempt.connection)
            return

        self._decided = True
        self._conclude(attempt, reply)

    def _conclude(self, attempt: Attempt, reply: wire.Reply) -> None:
        """Handle a grant, a timeout or a refusal."""
        if reply.kind == b"A":
            self._granted(int(reply.fields[0]), attempt.not_before)
            return
        if reply.kind == b"T" and self.give_up:
            self.core.history.abandon(self._record())
            self.give_up = ()  # After a refusal, however, an earlier attempt may still wait.
        self._last = None
        if reply.code == "denied":
            self._fail_as_denied(self.action(), attempt.connection, self.key)
            return
        lookup = Lookup(self.core, attempt.connection, self.key)
        lookup.limit = self.terms.limit
        if reply.kind == b"T" and self.terms.holder_lookup:
            self._after(lookup, lambda: self.fail(self._denial(reply, lookup)))
        else:
            self.fail(self._denial(reply, lookup))

    def _fail_as_denied(self, action: str, connection: Connection, key: bytes) -> None:
        """Fail with the cause of a denial. Only a client with an access token asks for it."""
        lookup = DenialLookup(self.core, connection, key)

        def fail() -> None:
            withheld = self.core.settings.token_withheld
            self.fail(rejection(action, "denied", lookup.cause(), withheld=withheld))

        if self.core.settings.has_access_token:
            self._after(lookup, fail)
        else:
            fail()

    def _denial(self, reply: wire.Reply, lookup: Lookup) -> LockError:
        detail = ""
        if reply.code == "bad-lease" and self._lease > self.terms.lease:
            detail = f"at_least {TOO_LONG}"
        holder = lookup.holder()
        waited = f"not granted within {self.terms.wait:g} s: " if self.terms.wait else ""
        message = f"{self.action()}: {waited}{holder or 'the key is held'}"
        if self.key in self._table.by_key:
            message += f"; it is held by this client, and {_NOT_REENTRANT}"
        return self.rejection(reply, detail) or LockTimeout(message, wire.text(self.key), holder)

    def _new_hold(self, key: bytes, token: int) -> Hold:
        terms = self.terms
        hold = Hold(self._table, self.caller, key, token, terms)
        hold.renews |= self._provisional
        if self.give_up:
            hold.abandoned = self._record()._replace(key=key)
        if terms.at_least and not self._provisional:
            hold.keep_until = self.core.now + terms.at_least
        return hold

    def _granted(self, token: int, earliest: float) -> None:
        hold = self._new_hold(self.key, token)
        self.holds = (hold,)
        self.give_up, self._last = (), None
        if hold.start_lease(self._lease, earliest, self._waits):
            # A process that was paused while it waited must not work beside the next holder.
            self._late_grants += (self.core.now - earliest,)
            renewal = Renewal(hold)
            self._after(renewal, lambda: self._confirmed(renewal.error))
        else:
            self._succeed()

    def _confirmed(self, error: LockError | None) -> None:
        if self.holds[0].fate_at(self.core.now):
            self._start_over()
        elif error:
            self.fail(error)
        else:
            self._succeed()

    def _start_over(self) -> None:
        if len(self._late_grants) >= _MAX_LATE_GRANTS:
            self.fail(self._lease_too_short())
            return

        ReleaseHold(self.holds[0]).start()
        self.holds, self.in_transit, self._tag, self._decided = (), (), 0, False
        self.restart_search()
        self.begin()

    def _lease_too_short(self) -> LeaseTooShort:
        round_trip = min(self._late_grants)  # It may include a wait for another holder.
        lease = f"{self.terms.lease * 1000:.0f} ms"
        if self.terms.margin:
            lease += f", less a margin of {self.terms.margin * 1000:.0f} ms,"
        return LeaseTooShort(
            f"{self.action()}: the lease of {lease} ran out "
            f"{_MAX_LATE_GRANTS} times in a row before a server confirmed it, "
            f"at a round trip of up to {ceil(round_trip * 1000)} ms; use a longer lease"
        )

    def _succeed(self) -> None:
        for hold in self.holds:
            hold.granted_at = self.core.now
        self._emit(None)
        if self._provisional:
            self.finish()
        else:
            super()._succeed()

    def fail(self, error: LockError) -> None:
        self._emit(error)
        super().fail(error)

    def withdraw(self) -> list[Operation]:
        self._emit(AcquireCancelled(f"{self.action()}: cancelled"))
        cleanups = super().withdraw() + self._cancellations()
        self.give_up, self._last = (), None
        return cleanups

    def _cancellations(self) -> list[Operation]:
        if self.give_up:
            self.core.history.abandon(self._record())
        return [Cancel(self.core, self._record())] if self.give_up or self._last else []


class AcquireAll(Acquisition):
    """Acquires sorted keys one by one, within one wait."""

    _step: Acquire | None = None
    _wait_until = inf

    def __init__(self, table: Holds, caller: Caller, keys: list[bytes], terms: Terms) -> None:
        super().__init__(table.core)
        self.caller = caller
        self._table = table
        self.terms = terms
        self.key = keys[0]
        self._keys = sorted(keys)  # by their bytes, as in the clients of all languages

    def begin(self) -> None:
        if not self._step:
            self._wait_until = self.core.now + self.terms.wait
            self._acquire_next()

    def can_resume(self) -> bool:
        step = self._step
        return step.started and step.can_resume() if step else super().can_resume()

    def _acquire_next(self) -> None:
        key = self._keys[len(self.holds)]
        provisional = key != self._keys[-1]
        self._step = step = Acquire(self._table, self.caller, key, self.terms, provisional)
        step.wait_until = self._wait_until
        step.declares = False
        self._after(step, lambda: self._acquired(step))

    def _acquired(self, step: Acquire) -> None:
        if step.error:
            self.fail(step.error)
            return
        hold = step.holds[0]
        self.holds, self._step = (*self.holds, hold), None
        hold.listen(lambda: self.fail(hold.error(hold.ending_at(self.core.now))))
        if self.ended:
            return
        lacks_keys = len(self.holds) < len(self._keys)
        if lacks_keys and hold.key == self.key and self.terms.monitor and self.terms.wait:
            # The job does not run while it waits. Its second declaration reports any refusal.
            declare = Declare(self.core, self.key, self.terms, unstarted=True)
            self._after(declare, self._acquire_next)
        elif lacks_keys:
            self._acquire_next()
        elif self.terms.at_least or not self.terms.renew:
            self._align_with(hold)
        else:
            self._succeed()

    def _align_with(self, last: Hold) -> None:
        """Renew the provisional locks as if they had been granted together with the last."""
        for hold in self.holds:
            hold.renews, hold.keep_until = last.renews, last.keep_until
        renewals = [Renewal(hold) for hold in self.holds[:-1]]
        self._after(Group(self.core, lambda: renewals), lambda: self._aligned(renewals))

    def _aligned(self, renewals: list[Renewal]) -> None:
        if error := next((renewal.error for renewal in renewals if renewal.error), None):
            self.fail(error)
        else:
            self._succeed()

    def withdraw(self) -> list[Operation]:
        for hold in self.holds:
            hold.unstarted = True
        return super().withdraw() + (self._step.withdraw() if self._step else [])
