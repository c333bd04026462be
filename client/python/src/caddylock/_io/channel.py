"""The non-blocking socket of one connection."""

from __future__ import annotations

import _thread
import os
import socket
import ssl
from contextlib import suppress
from selectors import EVENT_READ, EVENT_WRITE, BaseSelector
from typing import Any, cast

from .. import _addresses
from .._core.connection import Connection
from .._errors import Refused, describe
from .runner import Runner

_READ_SIZE = 1 << 16  # more than a TLS record, so that no data stays hidden inside OpenSSL
_MAX_UNSENT = 64 << 20
_WOULD_BLOCK = (BlockingIOError, ssl.SSLWantReadError, ssl.SSLWantWriteError)
# These point to no wrong setting, because a proxy closes connections while its server is down.
_CLOSED = (ConnectionError, ssl.SSLEOFError, ssl.SSLZeroReturnError)
_CLEARTEXT = (
    "the access token would cross the network unencrypted; turn TLS on with the option tls or "
    "LOCK_TLS_CA, or trust the network with tls=False or LOCK_TLS=false"
)

_Target = tuple[int, Any]  # an address family and a socket address


class Channel:
    """Resolves, connects, shakes hands, and then moves bytes."""

    def __init__(self, runner: Runner, selector: BaseSelector, connection: Connection) -> None:
        self._runner = runner
        self._selector = selector
        self._core = runner.core
        self._connection = connection
        self._socket: socket.socket | None = None
        self.fd = -1
        self._events = 0
        self._targets: list[_Target] = []
        self._connected = self._open = False
        self._unsent = b""

    def dial(self) -> None:
        """Start connecting."""
        address = self._connection.address
        if not _addresses.is_unix(address):
            self._start_resolving(*_addresses.split(address))
        elif family := getattr(socket, "AF_UNIX", None):
            path = address.removeprefix("unix/")
            self._connect([(family, "\0" + path[1:] if path.startswith("@") else path)])
        else:
            self._connection.close("this system has no Unix sockets")

    def _start_resolving(self, host: str, port: str) -> None:
        if (ip := _addresses.as_ip(host)) and port.isdecimal() and "%" not in host:
            family = socket.AF_INET if ip.version == 4 else socket.AF_INET6
            self._connect_tcp([(family, (host, int(port)))])
            return
        self._connection.dial_time.looking_up = True
        try:
            # `Thread.start` would wait forever for a thread that runs out of memory as it begins.
            _thread.start_new_thread(self._resolve, (host, port))
        except RuntimeError:  # An exiting interpreter starts no threads.
            self._resolve(host, port)

    def _resolve(self, host: str, port: str) -> None:
        try:
            found = socket.getaddrinfo(host, port, type=socket.SOCK_STREAM)
        except (OSError, ValueError) as error:
            reason = f"cannot resolve the host: {error}"
            self._runner.post(lambda: self._connection.close(reason))
        except Exception as error:  # A test's guard against network access raises its own.
            reason = f"an exception interrupted the lookup of the host: {describe(error)}"
            self._runner.post(lambda: self._connection.fail(reason))
        else:
            self._connection.dial_time.looking_up = False
            self._runner.post(lambda: self._connect_tcp([(item[0], item[4]) for item in found]))

    def _connect_tcp(self, targets: list[_Target]) -> None:
        if self._core.settings.only_loopback:
            targets = [target for target in targets if _addresses.is_loopback(target[1][0])]
        if targets:
            self._connect(targets)
        else:  # As after a server's refusal of the token, calls fail at once.
            self._connection.close(Refused(_CLEARTEXT, "denied"))

    def _connect(self, targets: list[_Target]) -> None:
        self.close()
        if self._connection.error:
            return
        (family, target), *self._targets = targets
        if self._targets:  # A silent IP address must leave time for the host's other ones.
            share = self._connection.dial_time.left() / len(targets)
            self._core.timers.set(self, self._core.now + share)
        try:
            self._socket = sock = socket.socket(family)
            self.fd = sock.fileno()
            sock.setblocking(False)
            if not isinstance(target, str):
                sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            with suppress(BlockingIOError):
                sock.connect(target)
            self._watch(EVENT_WRITE)
        except (OSError, OverflowError, ValueError) as error:
            self._fail(error)

    def wake(self) -> None:
        """Move on to the next IP address."""
        if self._targets:
            self._connect(self._targets)

    def _watch(self, events: int) -> None:
        if events != self._events:
            selector = self._selector
            (selector.modify if self._events else selector.register)(self.fd, events, self)
            self._events = events

    def ready(self) -> None:
        """Continue after the socket has become readable or writable."""
        if not self._socket or self._connection.error:
            return
        if self._unsent:
            self._core.pool.changed[self._connection] = None
        try:
            if not self._open:
                self._establish(self._socket)
                return
            data = self._socket.recv(_READ_SIZE)
        except _WOULD_BLOCK:
            return
        except (OSError, ValueError) as error:
            self._fail(error)
            return
        self._core.now = self._runner.clock()
        if data:
            self._connection.receive(data)
        else:
            self._fail(ConnectionResetError("the server closed the connection"))

    def _establish(self, sock: socket.socket) -> None:
        settings = self._core.settings
        if not self._connected:
            if code := sock.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR):
                raise OSError(code, os.strerror(code))
            self._connected, self._targets = True, []
            self._connection.dial_time.accepted = True
            if settings.tls:
                name = settings.server_name or _addresses.split(self._connection.address)[0]
                self._connection.tls = context = settings.tls.current()
                self._socket = sock = context.wrap_socket(
                    sock,
                    server_hostname=name.removesuffix(".") or None,
                    do_handshake_on_connect=False,
                )
        self._watch(EVENT_READ)
        if settings.tls:
            try:
                cast("ssl.SSLSocket", sock).do_handshake()
            except ssl.SSLWantWriteError:
                self._watch(EVENT_WRITE)
                return
        self._open = True
        self._connection.hello(settings.access_token.current())

    def flush(self) -> None:
        """Write the queued lines in one piece."""
        if not self._socket or not self._open:
            return
        data = self._unsent + b"".join(self._connection.out)
        self._connection.out.clear()
        try:
            self._unsent = data[self._socket.send(data) :]
        except _WOULD_BLOCK:
            self._unsent = data
        except OSError as error:
            self._fail(_unread_alert(self._socket) or error)
        self._watch(EVENT_READ | EVENT_WRITE if self._unsent else EVENT_READ)
        if len(self._unsent) > _MAX_UNSENT:
            self._connection.close("the server does not read its requests")

    def _fail(self, error: Exception) -> None:
        if type(error) is TimeoutError and error.errno is None:
            raise error  # It comes from the program's signal handler, and not from the socket.
        if self._targets:
            self._connect(self._targets)
        elif not self._connected:
            self._connection.close(str(error))
        elif isinstance(error, _CLOSED):
            self._connection.close(f"{error}{self._likely_cause(error)}")
        else:
            self._connection.fail(f"{error}{self._likely_cause(error)}")

    def _likely_cause(self, error: Exception) -> str:
        """Explain the errors of TLS that do not say which side is at fault."""
        if self._connection.greeted:
            return ""
        if not self._core.settings.tls:
            return " (no reply: it may expect TLS)"
        if "ALERT_CERTIFICATE_EXPIRED" in str(error):
            return " (the client certificate has expired)"
        if self._open or isinstance(error, ssl.SSLCertVerificationError):
            return ""
        return " (the server may not speak TLS)"

    def close(self) -> None:
        """Stop watching the socket and close it."""
        if self._socket:
            with suppress(KeyError, ValueError):
                self._selector.unregister(self.fd)
        self.close_socket()

    def close_socket(self) -> None:
        """Close only this process's descriptor. A forked child shares the selector's state."""
        sock, self._socket, self._events = self._socket, None, 0
        if sock:
            sock.close()


def _unread_alert(sock: socket.socket) -> ssl.SSLError | None:
    """Return the alert behind a failed write. TLS 1.3 rejects a client after the handshake."""
    try:
        sock.recv(_READ_SIZE)
    except OSError as error:
        if isinstance(error, ssl.SSLError) and "ALERT" in str(error):
            return error
    return None
