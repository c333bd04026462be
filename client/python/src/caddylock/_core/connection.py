"""One pipelined connection: its hello, its pings and the matching of replies."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Container, Iterable
from math import inf
from typing import Protocol

from .._errors import UNKNOWN_TOKEN, rejection
from . import wire
from .context import Context
from .dial import DialTime

_TOO_OLD = "the server is too old for this client; upgrade the server"
_MAX_HELLOS = 10
_MAX_GRANTS = 1024
_MAX_GIVEN_UP = 1024  # Forgetting an entry only costs a redundant X.
_MAX_REROUTED = 1024  # Forgetting a tag can only cost its acquire the place in the queue.


class Sender(Protocol):
    """The request that waits for the reply to an attempt."""

    kind: bytes
    key: bytes

    def is_answered_by(self, reply: wire.Reply) -> bool: ...
    def replied(self, attempt: Attempt, reply: wire.Reply) -> None: ...
    def unanswered(self, attempt: Attempt) -> None: ...
    def restart_search(self) -> None: ...


class Dialler(Protocol):
    """The link that opened a connection, and that opens the next one to its address."""

    address: str
    error: Exception | str

    def connected(self, connection: Connection, active_address: str) -> None: ...
    def disconnected(self, connection: Connection) -> None: ...
    def dial_overdue(self, connection: Connection, reason: str) -> None: ...
    def replace(self, connection: Connection, *, keep_using: bool) -> None: ...


class RoleObserver(Protocol):
    """Is told what a connection learns about the active node after its hello."""

    def notice(self, connection: Connection, address: str, generation: int) -> None: ...
    def mark_active(self, connection: Connection) -> None: ...
    def wake_waiting(self) -> None: ...


class Shortcut(Protocol):
    """Sends requests that a connection does not list as pending until `enrol`."""

    def sift(self, connection: Connection, lines: list[bytes]) -> Iterable[bytes]: ...
    def enrol(self) -> None: ...


class Pool:
    """The connections of one client. Dicts serve as ordered sets."""

    shortcut: Shortcut

    def __init__(self, held: Container[int], on_copy: Callable[[], None]) -> None:
        self.held = held  # the tokens of the client's locks
        self.on_copy = on_copy  # called when another process turns out to use the client's ID
        self.connections: dict[Connection, None] = {}
        self.changed: dict[Connection, None] = {}  # new, closed, or with lines to write


class Attempt:
    """One transmission of a request."""

    __slots__ = ("connection", "epoch", "not_before", "request", "sent", "tag")

    def __init__(self, request: Sender, connection: Connection, tag: int, sent: float) -> None:
        self.request = request
        self.connection = connection
        self.tag = tag
        self.sent = sent
        self.epoch = connection.epoch
        self.not_before = sent  # the earliest instant at which the server can have decided


class Connection:
    """The runner dials it, calls `hello` and `receive`, writes `out`, and closes it on `error`."""

    def __init__(self, core: Context, pool: Pool, link: Dialler, observer: RoleObserver) -> None:
        self.core = core
        self._pool = pool
        self.link = link
        self._observer = observer
        self.address = link.address
        self.out: list[bytes] = []
        self.error: Exception | str = ""
        self.pending: dict[int, Attempt] = {}
        self.number = 0
        self.greeted = False
        self.active = False
        # What the hello or the latest notice said. A reply can overtake the notice of a promotion.
        self.standby = False
        self.generation = 0
        # epoch counts the times that the server said that it is not active. Replies to attempts
        # from an earlier epoch do not show that it is active again.
        self.epoch = 0
        self.draining = False  # It gets no new requests, and closes after its last reply.
        self.replayed_for = 0
        self.dial_time = DialTime(core)
        self._hellos = 0
        self._welcome: wire.Reply | None = None  # the reply to an accepted hello
        self._able = False  # The server has named the abilities that the client needs.
        self._notices: list[tuple[str, int]] = []  # They wait for the end of the handshake.
        self._accepted_as = ""
        self._access_token = ""
        self.tls: object = None  # the context of its handshake
        self._partial = b""
        self._given_up: set[int] = set()
        self.grants: deque[bytes] = deque(maxlen=_MAX_GRANTS)  # tells duplicates from strays
        # The tags of the acquires that a notice took off this connection. Their grants are not
        # stray, because the resend collects the same token, or the cancellation frees it.
        self.rerouted: set[int] = set()
        self.forgotten_renewals: set[int] = set()  # tags that are unanswered, but not pending
        # A server replies in the order of its decisions, so it decided every further reply
        # after the newest answered request was sent.
        self.last_echo = -inf
        self._ping: tuple[int, float] | None = None  # the oldest one without a reply
        self._next_ping = self._silence_deadline = inf
        pool.connections[self] = pool.changed[self] = None
        core.timers.set(self, self.dial_time.slice_end)

    def write(self, line: bytes) -> None:
        """Queue a line for the runner."""
        self.out.append(line)
        self._pool.changed[self] = None

    def hello(self, access_token: str = "") -> None:
        """Name the client, once the transport is up."""
        self._access_token = access_token
        self.core.identity.enqueue(self._send_hello)

    def _send_hello(self, number: int) -> None:
        self._hellos += 1
        self.number = number
        line = f"H {self.core.identity.id} {number} {self._access_token}"
        self.write(line.rstrip().encode() + b"\nK#1 0 can facts details\n")

    def give_up(self, others: Iterable[Connection]) -> None:
        """Make the server ignore requests that are still in transit on other connections."""
        if len(self._given_up) >= _MAX_GIVEN_UP:
            self._given_up.clear()
        for other in others:
            if other is not self and other.number not in self._given_up:
                self._given_up.add(other.number)
                self.write(b"X %d\n" % other.number)

    def forget(self, attempt: Attempt) -> None:
        """Stop waiting for the reply to an attempt."""
        if self.pending.pop(attempt.tag, None) and attempt.request.kind == b"K":
            self.forgotten_renewals.add(attempt.tag)

    def receive(self, data: bytes) -> None:
        """Process bytes from the server."""
        self._silence_deadline = inf
        lines = (self._partial + data).split(b"\n")
        self._partial = lines.pop()
        try:
            for line in self._pool.shortcut.sift(self, lines):
                if not self.error:
                    self._handle_line(line.removesuffix(b"\r"))
            if len(self._partial) >= wire.MAX_LINE:
                raise wire.ProtocolError("a line from the server is too long")
        except wire.ProtocolError as error:
            self.fail(str(error))
        # Notices come last, because a node sends its remaining replies after them.
        while self._notices and self.greeted:
            self._observer.notice(self, *self._notices.pop(0))

    def expects_success(self, line: bytes) -> bool:
        """Report whether a line is the success of a pending acquire or release."""
        found = wire.SUCCESS.match(line)
        return bool(found and int(found[1]) in self.pending)

    def _handle_line(self, line: bytes) -> None:
        if line[:2] == b"M " and (notice := wire.NOTICE.fullmatch(line)):
            if self._welcome:
                self._notices.append((wire.text(notice[1]), int(notice[2])))
            return
        reply = wire.Reply(line)
        if not self.greeted:
            self._handle_handshake(reply)
        elif attempt := self.pending.get(reply.tag) if reply.tag else self._oldest_match(reply):
            self._deliver(attempt, reply)
        else:
            self._handle_unmatched(reply)

    def _handle_unmatched(self, reply: wire.Reply) -> None:
        if reply.tag in self.forgotten_renewals:
            self.forgotten_renewals.remove(reply.tag)
            if not self.forgotten_renewals:
                self._observer.wake_waiting()
        elif reply.kind == b"P" and self._ping and reply.tag == self._ping[0]:
            self.last_echo, self._ping = max(self.last_echo, self._ping[1]), None
        elif reply.kind == b"A" and reply.fields[0] not in self.grants:
            token = int(reply.fields[0])
            if token not in self._pool.held and reply.tag not in self.rerouted:
                self.write(b"R#%d %d %b\n" % (self.core.new_tag(), token, reply.key))

    def _handle_handshake(self, reply: wire.Reply) -> None:
        if reply.kind == b"H":
            self._welcome = reply
        elif reply.kind == b"F" and b"monitor" in reply.key.split():
            self._able = True  # Such a server has all the other abilities too.
        elif reply.op() in (b"F", b"K") and reply.code != "need-hello":
            self.fail(_TOO_OLD)
        elif reply.op() == b"H":
            self._hello_refused(reply.code)
        if self._welcome and self._able:
            self._open(self._welcome)

    def _open(self, welcome: wire.Reply) -> None:
        identity = self.core.identity
        identity.dequeue(self._send_hello, self.number)
        self._accepted_as = identity.id
        role, address, generation = welcome.fields
        self.greeted, self.active, self.generation = True, role == b"active", int(generation)
        self.standby = not self.active
        self._next_ping = self.core.now + self.core.settings.ping_interval
        self.core.timers.set(self, self._next_ping)
        self.link.connected(self, wire.text(address))

    def _hello_refused(self, code: str) -> None:
        identity = self.core.identity
        identity.dequeue(self._send_hello, self.number)
        if code == "client-in-use" and identity.is_shared(self.number):
            self._pool.on_copy()
        elif code == "client-in-use" and self._hellos < _MAX_HELLOS:
            self.hello(self._access_token)  # A connection with a greater number overtook this one.
        elif code:
            detail = UNKNOWN_TOKEN if code == "denied" else ""
            self.close(rejection("connect", code, detail))

    def _oldest_match(self, reply: wire.Reply) -> Attempt | None:
        for attempt in self.pending.values():
            if reply.answers(attempt.request.kind, attempt.request.key):
                return attempt
        return None

    def _deliver(self, attempt: Attempt, reply: wire.Reply) -> None:
        request = attempt.request
        if not request.is_answered_by(reply):
            raise wire.ProtocolError("a reply does not match the request with its tag")
        del self.pending[attempt.tag]
        if reply.kind == b"A":
            self.grants.append(reply.fields[0])
        elif reply.code in wire.BAD_CREDENTIALS and self._has_old_credentials():
            reply.retryable = True
            request.restart_search()
        self.last_echo = attempt.not_before = max(self.last_echo, attempt.sent)
        if not self.active and attempt.epoch == self.epoch:
            # A standby answers bad-lease itself if it cannot parse the request.
            if not reply.retryable and reply.code != "bad-lease":
                self._observer.mark_active(self)
        request.replied(attempt, reply)
        if self.draining:
            self.drain()

    def _has_old_credentials(self) -> bool:
        settings = self.core.settings
        tls = settings.tls.current() if settings.tls else None
        return self.tls is not tls or self._access_token != settings.access_token.current()

    def promote(self, generation: int) -> None:
        """Go on with a standby that has become active, and that executes the pending acquires.

        If only the address has moved to the active node, a redirect replaces the connection.
        """
        self.active, self.generation = True, generation
        self.link.error = ""

    def mark_inactive(self) -> None:
        """Record that the server is not active."""
        self.active = False
        self.epoch += 1

    def drain(self) -> None:
        """Close the connection once no reply is pending."""
        self.draining = True
        self.core.timers.set(self, self.core.now)

    def reroute_acquires(self) -> None:
        """Resend the waiting acquires, which a former active node never answers."""
        if len(self.rerouted) >= _MAX_REROUTED:
            self.rerouted.clear()
        for attempt in list(self.pending.values()):
            if attempt.request.kind == b"A":
                del self.pending[attempt.tag]
                self.rerouted.add(attempt.tag)
                attempt.request.unanswered(attempt)

    def wake(self) -> None:
        """Ping, or close a connection that is silent or drained."""
        core, settings = self.core, self.core.settings
        if self.error:
            return
        if not self.greeted:
            self._time_dial()
        elif core.now >= self._silence_deadline:
            self.close(f"the server was silent for {settings.ping_timeout:g} s after a ping")
        elif self.draining and not self.pending:
            self.close("the connection was replaced")
        else:
            if core.now >= self._next_ping:
                self._send_ping()
            core.timers.set(self, min(self._next_ping, self._silence_deadline))

    def _time_dial(self) -> None:
        core, time = self.core, self.dial_time
        if core.now < time.slice_end:
            core.timers.set(self, time.slice_end)
            return

        time.end_slice()
        core.timers.set(self, time.slice_end)
        if time.is_over():
            self.close(time.reason())
        elif time.enters_grace():
            self.link.dial_overdue(self, time.reason())

    def _send_ping(self) -> None:
        core, tag = self.core, self.core.new_tag()
        self.write(b"P#%d\n" % tag)
        self._ping = self._ping or (tag, core.now)
        self._next_ping = core.now + core.settings.ping_interval
        self._silence_deadline = min(self._silence_deadline, core.now + core.settings.ping_timeout)

    def fail(self, reason: str) -> None:
        """Close a connection that the other side has accepted, and then broken."""
        self.close(reason if self.greeted else wire.HandshakeError(reason))

    def close(self, error: Exception | str) -> None:
        """End the connection and fail its pending attempts."""
        if self not in self._pool.connections:
            return
        self._pool.shortcut.enrol()
        self.error = error
        self._pool.changed[self] = None
        self.core.timers.clear(self)
        self.core.identity.dequeue(self._send_hello, self.number)
        self.core.identity.connection_ended(self._accepted_as)
        self.link.disconnected(self)
        self._pool.connections.pop(self, None)
        self.grants.clear()
        pending, self.pending = self.pending, {}
        for attempt in pending.values():
            attempt.request.unanswered(attempt)
