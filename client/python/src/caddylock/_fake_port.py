"""The port of the fake server."""

import socket
import threading
from collections.abc import Callable
from contextlib import suppress

from . import _clock

_TICK = 0.01  # Leases and waits end this much late at most.
_MAX_LINE = 4096


class SocketPeer:
    """A connection to the port."""

    def __init__(self, connection: socket.socket) -> None:
        self.client_id = ""
        self.wants_details = False
        self.members: dict[bytes, float] = {}
        self._socket = connection
        self._connected = True

    def is_connected(self) -> bool:
        return self._connected

    def keeps_waiters(self) -> bool:
        return self._connected

    def send(self, line: bytes) -> None:
        with suppress(OSError):  # The reader notices it too.
            self._socket.sendall(line)

    def disconnect(self) -> None:
        """Break the connection, which ends `serve`."""
        self._connected = False
        with suppress(OSError):
            self._socket.shutdown(socket.SHUT_RDWR)

    def serve(self, execute: Callable[[bytes], None]) -> None:
        """Execute the requests until the connection ends."""
        with self._socket, self._socket.makefile("rb") as lines, suppress(OSError):
            try:
                self._socket.settimeout(None)
                self._socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                while (line := lines.readline(_MAX_LINE)).endswith(b"\n"):
                    execute(line.replace(b"\r\n", b"\n"))
            except ValueError as error:
                self.send(f"E malformed {error}\n".encode())
            finally:
                self.disconnect()


class Port:
    """Accepts connections on loopback, and passes real time on to the fake, in daemon threads."""

    def __init__(
        self,
        number: int,
        execute: Callable[[SocketPeer, bytes], None],
        advance: Callable[[float], None],
    ) -> None:
        self._listener = socket.create_server(("127.0.0.1", number))
        self._listener.settimeout(_TICK)
        self.number: int = self._listener.getsockname()[1]
        self._execute = execute
        self._advance = advance
        self._peers: set[SocketPeer] = set()
        self._closed = False

        self._clock = _clock.lease_clock()
        self._clock_mutex = threading.Lock()
        self._caught_up_to = self._clock()

        self._acceptor = threading.Thread(target=self._accept, name="caddylock-fake", daemon=True)
        self._acceptor.start()

    def disconnect(self) -> None:
        """Break all connections."""
        for peer in self._peers.copy():
            peer.disconnect()

    def close(self) -> None:
        """Free the port, and break all connections."""
        self._closed = True
        self._acceptor.join()
        self._listener.close()
        self.disconnect()

    def _accept(self) -> None:
        while not self._closed:
            self._catch_up()
            with suppress(TimeoutError, ConnectionError):
                peer = SocketPeer(self._listener.accept()[0])
                self._peers.add(peer)
                threading.Thread(target=self._serve, args=[peer], daemon=True).start()

    def _serve(self, peer: SocketPeer) -> None:
        def execute(line: bytes) -> None:
            self._catch_up()  # A lease must not start before its request was sent.
            self._execute(peer, line)

        peer.serve(execute)
        self._peers.discard(peer)

    def _catch_up(self) -> None:
        with self._clock_mutex:
            now = self._clock()
            self._advance(now - self._caught_up_to)
            self._caught_up_to = now
