"""Sending a request until a server executes or refuses it."""

from __future__ import annotations

from math import inf

from .._errors import LockError, rejection
from . import wire
from .connection import Attempt, Connection
from .operation import Operation, Session
from .timers import jitter

FIRST_ATTEMPT_TIMEOUT = 1.0
RETRY_INTERVAL = 0.2
MAX_IN_TRANSIT = 256
LATE = "timed out waiting for a reply"
_IMMEDIATE_RETRIES = 2
_MAX_LATE_ATTEMPTS = 8


class Request(Operation):
    """A request that is safe to repeat.

    When an attempt is late, the client sends another but still accepts a reply to the first,
    because the server may only be slow. Most requests never change the defaults below.
    """

    kind = b""  # of the reply that means success
    verb = ""  # for error messages
    attempt_timeout = FIRST_ATTEMPT_TIMEOUT
    search_timeout: float | None = None  # None stands for the setting unavailable_after.
    outlasts_refusal = False  # It goes on although every server refuses the client.
    report_by = inf  # The caller then gets Unavailable, while the request continues.
    end_by = inf
    prefer: Connection | None = None  # for the first attempt
    give_up: tuple[Connection, ...] = ()  # before each attempt
    give_up_at = -inf  # Until then, a renewal waits for the replies of earlier ones instead.
    in_transit: tuple[Connection, ...] = ()  # They carry attempts whose replies will not be seen.
    attempts = 0  # that a server may have executed
    current: Attempt | None = None
    reply_by = inf
    search_start = inf
    doubt_end = -inf  # An acquire that waits for a server in doubt counts its search from then.
    failures = 0
    _late: tuple[Attempt, ...] = ()
    _avoid: Connection | None = None
    _pause_until = -inf
    _actives_seen = 0

    def __init__(self, core: Session, key: bytes) -> None:
        super().__init__(core)
        self.key = key

    def encode(self, tag: int) -> bytes:
        """Return the line of an attempt that is about to be sent."""
        raise NotImplementedError

    def prepare(self, connection: Connection) -> None:
        """Write any lines that stand directly before an attempt."""

    def is_answered_by(self, reply: wire.Reply) -> bool:
        """Report whether a reply with the tag of an attempt fits the request."""
        return reply.answers(self.kind, self.key)

    def answered(self, attempt: Attempt, reply: wire.Reply) -> None:
        """Handle the final reply."""
        self.finish(self.rejection(reply))

    def new_tag(self) -> int:
        """Return the tag of the next attempt."""
        return self.core.new_tag()

    def action(self) -> str:
        """Describe the request for an error message."""
        return f"{self.verb} {wire.text(self.key)!r}"

    def rejection(self, reply: wire.Reply, detail: str = "") -> LockError | None:
        """Return the error in a reply, if it has one."""
        if not reply.code:
            return None
        withheld = self.core.settings.token_withheld
        return rejection(self.action(), reply.code, detail, withheld=withheld)

    def begin(self) -> None:
        if self.prefer and not self.prefer.error:
            self._use(self.prefer)
        elif usable := self.core.router.usable:
            self._use(usable[next(self.core.turns) % len(usable)])
        else:
            self._search()

    def _use(self, connection: Connection) -> None:
        """Send an attempt, unless it must wait for earlier renewals."""
        if self.give_up and self._awaits_earlier_renewals(connection):
            self.core.router.waiting[self] = None
            self._sleep(self.give_up_at)
        else:
            self._send(connection)

    def _awaits_earlier_renewals(self, connection: Connection) -> bool:
        """Report whether an X on the connection would end another that may only be slow."""
        if self.core.now >= self.give_up_at or self.core.closing:
            return False
        others = (c for c in self._to_give_up() if c is not connection and not c.error)
        return any(other.address == connection.address for other in others)

    def _to_give_up(self) -> tuple[Connection, ...]:
        """Return `give_up`. A renewal leaves out the connections that have answered."""
        if self.kind != b"K":
            return self.give_up
        return tuple(c for c in self.give_up if c.error or c.forgotten_renewals)

    def _send(self, connection: Connection) -> None:
        core, tag = self.core, self.new_tag()
        self.attempts += 1
        if self.give_up:
            connection.give_up(self._to_give_up())
            connection.rerouted.discard(tag)  # A second grant on this connection would be stray.
        self.prepare(connection)

        line = self.encode(tag)
        self._await(Attempt(self, connection, tag, core.now))
        connection.write(line)

    def adopt(self, attempt: Attempt) -> None:
        """Start as if `begin` had sent a first attempt that is already on its way."""
        self.core.operations[self] = None
        self.started, self.attempts = True, 1
        self._await(attempt)

    def _await(self, attempt: Attempt) -> None:
        self._actives_seen = self.core.router.actives_found
        self.reply_by = attempt.sent + self.attempt_timeout
        self.current = attempt.connection.pending[attempt.tag] = attempt
        self._sleep(self.reply_by)

    def _sleep(self, until: float) -> None:
        self.core.timers.set(self, min(until, self.report_by, self.end_by))

    def wake(self) -> None:
        now, attempt = self.core.now, self.current
        if now >= self.report_by:
            self.report_by = inf
            self.overdue()
        if self.ended:
            return
        if now >= self.end_by:
            self.fail(self.core.router.unavailable(self.action()))
        elif not attempt:
            self._search()
        elif attempt.connection.error:
            self.unanswered(attempt)
        elif now >= self.reply_by:
            doubled = min(2 * self.attempt_timeout, self.core.settings.ping_timeout)
            self.attempt_timeout = max(self.attempt_timeout, doubled)
            self.late(attempt)
        else:
            self._sleep(self.reply_by)

    def can_resume(self) -> bool:
        return not self.ended

    def overdue(self) -> None:
        """Let the caller go."""
        self.report(self.core.router.unavailable(self.action()))

    def _search(self) -> None:
        core, router = self.core, self.core.router
        self.search_start = min(self.search_start, core.now)
        router.waiting[self] = None
        # A new active node ends the pause, because every server may have been tried just before.
        if core.now < self._pause_until and self._actives_seen == router.actives_found:
            self._sleep(self._pause_until)
            return
        connection = router.pick(next(core.turns), self._avoid)
        timeout = self.search_timeout or core.settings.unavailable_after
        deadline = max(self.search_start, self.doubt_end) + timeout
        hopeless = not self.outlasts_refusal and router.all_refused_since(self.search_start)
        if hopeless or (core.now >= deadline and self._tried_all(count_dials=not connection)):
            advice = "; to wait longer for a server, raise the client's unavailable_after"
            self.fail(router.unavailable(self.action(), advice))
        elif connection:
            del router.waiting[self]
            self._use(connection)
        else:
            self._sleep(min(core.now + RETRY_INTERVAL, deadline if deadline > core.now else inf))

    def restart_search(self) -> None:
        """Forget the failures so far, so that the next search gets its full time."""
        self.search_start, self.failures = inf, 0

    def _tried_all(self, *, count_dials: bool) -> bool:
        router = self.core.router
        down = sum(not x.connection and x.failed_at >= self.search_start for x in router.links())
        return self.failures + (down if count_dials else 0) >= len(router.configured)

    def late(self, attempt: Attempt) -> None:
        """Handle an attempt that has passed its deadline."""
        attempt.connection.link.error = LATE
        self._retry(attempt)
        if len(self._late) < _MAX_LATE_ATTEMPTS:
            self._late += (attempt,)
        else:
            self._forget(attempt)

    def replied(self, attempt: Attempt, reply: wire.Reply) -> None:
        """Handle any reply."""
        if reply.retryable:
            self.discount_attempt()
            self._retry(attempt)
            self.core.router.declined(attempt.connection, reply)
            return
        if attempt is self.current:
            self.current = None
        else:
            self._late = tuple(other for other in self._late if other is not attempt)
        self.answered(attempt, reply)

    def discount_attempt(self) -> None:
        """Record that an attempt had no effect."""
        self.attempts -= 1

    def unanswered(self, attempt: Attempt) -> None:
        """Handle an attempt that will get no reply."""
        self._forget(attempt)
        self._retry(attempt)

    def _retry(self, failed: Attempt) -> None:
        self._late = tuple(other for other in self._late if other is not failed)
        if failed is self.current:
            self._move_on(failed.connection)

    def _move_on(self, failed: Connection) -> None:
        """Count a failed attempt, and arrange the next."""
        now = self.core.now
        self.current, self._avoid = None, failed
        self.failures += 1
        if self.failures > _IMMEDIATE_RETRIES:
            self._pause_until = now + jitter(RETRY_INTERVAL)
        self._sleep(now)

    def _forget(self, attempt: Attempt) -> None:
        attempt.connection.forget(attempt)
        self.in_transit = (*self.in_transit, attempt.connection)[-MAX_IN_TRANSIT:]

    def end(self) -> None:
        if self.current or self._late:
            for attempt in filter(None, (*self._late, self.current)):
                self._forget(attempt)
            self.current, self._late = None, ()
        self.core.router.waiting.pop(self, None)
        super().end()


class Probe(Request):
    """A request that is sent once, on a given connection. `reply` stays None if none arrives."""

    reply: wire.Reply | None = None

    def __init__(self, core: Session, connection: Connection, key: bytes) -> None:
        super().__init__(core, key)
        self.prefer = connection

    def replied(self, attempt: Attempt, reply: wire.Reply) -> None:
        self.reply = reply
        self.finish()

    def _search(self) -> None:
        self.finish()
