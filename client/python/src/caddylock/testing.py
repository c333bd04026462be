"""A fake lock server for tests. It runs in memory on its own clock, and can listen on a port."""

from __future__ import annotations

import copy
import os
import threading
from collections import deque
from collections.abc import Callable, Generator
from contextlib import ExitStack, contextmanager
from typing import TYPE_CHECKING

from . import aio
from ._arguments import Duration, encode_key, seconds
from ._base import BaseClient
from ._core import wire
from ._core.connection import Connection
from ._core.core import Close, Core
from ._core.operation import Operation
from ._core.release import RELEASE_TIMEOUT
from ._fake_install import install
from ._fake_port import Port, SocketPeer
from ._fake_table import Table
from ._io.runner import Runner
from ._settings import ClientOptions, Settings
from ._sync import Client

if TYPE_CHECKING:
    from typing_extensions import Self, Unpack

__all__ = ["FakeServer"]

_OUTAGE = "the fake server is down"
_PING_INTERVAL = 3600  # Pings would only slow a long advance down.
_DEFAULTS: ClientOptions = {"ping_interval": _PING_INTERVAL}


class FakeServer:
    """An in-memory server for real clients. Any thread may use it.

    It refuses leases above `max_lease`. It has no access rules, no other limits and no alerts.

    Leases and waits run on its clock, so an acquire of a held key blocks until another thread or
    task releases it or calls `advance`. After `listen` or `install`, they also end in real time.
    freezegun and time-machine do not affect any client.
    """

    def __init__(self, *, max_lease: Duration = 86400) -> None:
        self._table = Table(seconds("max_lease", max_lease))
        self._cores: list[Core] = []
        self._mutex = threading.RLock()
        self._steps: deque[Callable[[], object]] = deque()
        self._stepping = False
        self._outages = 0
        self._port: Port | None = None
        self._installs = ExitStack()

    def listen(self, port: int = 0) -> str:
        """Also serve on a loopback port, by default a free one. Return the address for LOCK_ADDR.

        The fake's clock then also follows real time, as the clients of that address do. They do
        not renew during `advance`, and learn of a loss at their next renewal or release.
        """
        if type(port) is not int or not 0 <= port <= 65535:
            raise ValueError(f"port is {port!r}; write a number up to 65535, or 0 for a free port")

        with self._mutex:
            self._port = self._port or Port(port, self._execute, self._advance)
            if port not in (0, self._port.number):
                raise ValueError(f"the fake already listens on {self._port.number}; close it first")
            return f"127.0.0.1:{self._port.number}"

    def install(self) -> Self:
        """Serve the clients of `from_env`, with threads or asyncio.

        A client that `from_env` has made for a real server sends its new calls to the fake, until
        `close`. The locks that it already holds stay on the real server.

        This calls `listen`, sets LOCK_ADDR, and turns off the variables for TLS and tokens.
        The clients of this process are in memory, so they notice `lose` and `outage` at once, and
        renew during `advance`. Child processes use the port, also after a fork.
        """
        uninstall = install(self.listen(), lambda settings: _InstalledRunner(self, settings))
        self._installs.callback(uninstall)
        return self

    def reset(self) -> None:
        """Free every key, as `lose` does. Call it between tests that share the fake.

        An acquire that still waits is granted, and loses its lock at once.
        """
        with self._mutex:
            while keys := self._table.held_keys():
                self.lose(wire.text(keys[0]))

    def close(self) -> None:
        """Stop listening, and undo `install`. The locks and the clients in memory stay."""
        self._installs.close()
        port, self._port = self._port, None
        if port:
            port.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *details: object) -> None:
        self.close()

    def client(self, **options: Unpack[ClientOptions]) -> Client:
        """Return a new client of this server."""
        return _Client(self, options)

    def aio_client(self, **options: Unpack[ClientOptions]) -> aio.Client:
        """Return a new asyncio client of this server."""
        return _AioClient(self, options)

    def advance(self, duration: Duration) -> None:
        """Move the clock. Clients renew their locks meanwhile, and leases and waits end."""
        self._advance(seconds("duration", duration, zero="0"))

    def _advance(self, length: float) -> None:
        with self._mutex:
            end = self._table.now + length
            while self._table.now < end:
                self._tick(end)

    def lose(self, key: str) -> None:
        """Take a key away from its holders. Those in memory notice at once."""
        encoded = encode_key(key)

        def evict() -> None:
            self._table.evict(encoded)
            for hold in [h for core in self._cores for h in core.holds.values()]:
                if hold.key == encoded:
                    hold.end("not-held")

        self._run(evict)

    @contextmanager
    def outage(self) -> Generator[None, None, None]:
        """Make the server unreachable inside a `with` block.

        A call that needs a connection moves the clock until it has one or raises `Unavailable`.
        """

        def disconnect() -> None:
            self._outages += 1
            if self._port:
                self._port.disconnect()
            for connection in [c for core in self._cores for c in core.pool.connections]:
                connection.close(_OUTAGE)

        self._run(disconnect)
        try:
            yield
        finally:
            with self._mutex:
                self._outages -= 1

    def _execute(self, peer: SocketPeer, line: bytes) -> None:
        self._run(lambda: peer.disconnect() if self._outages else self._table.execute(peer, line))

    def _tick(self, limit: float) -> None:
        due = min(limit, self._table.due(), *(core.timers.due for core in self._cores))
        self._run(lambda: self._table.move_to(max(due, self._table.now)))

    def _run(self, step: Callable[[], object]) -> None:
        with self._mutex:
            self._steps.append(step)
            if self._stepping:  # A finalizer has interrupted a step.
                return
            self._stepping = True
            try:
                while self._steps:
                    self._steps.popleft()()
                    self._settle()
            finally:
                self._stepping = False

    def _settle(self) -> None:
        table = self._table
        for core in self._cores:
            core.now = table.now
        while table.replies or any(c.pool.changed or c.timers.due <= c.now for c in self._cores):
            replies, table.replies = table.replies, []
            for peer, line in replies:
                peer.send(line)
            for core in self._cores:
                core.timers.fire(core.now)
                changed, core.pool.changed = core.pool.changed, {}
                for connection in changed:
                    self._serve(connection)
        self._cores = [core for core in self._cores if not core.closed]

    def _serve(self, connection: Connection) -> None:
        if self._outages or connection.error:
            connection.close(_OUTAGE)
            return
        if not connection.number:
            connection.hello()
        lines = b"".join(connection.out).splitlines(keepends=True)
        connection.out = []
        peer = _MemoryPeer(connection)
        for line in lines:
            self._table.execute(peer, line)


class _MemoryPeer:
    def __init__(self, connection: Connection) -> None:
        self.client_id = connection.core.identity.id
        self.wants_details = True
        self.members: dict[bytes, float] = {}
        self._connection = connection

    def is_connected(self) -> bool:
        return not self._connection.error

    def keeps_waiters(self) -> bool:
        return not self._connection.core.closed

    def send(self, line: bytes) -> None:
        self._connection.receive(line)


class _Runner(Runner):
    def __init__(self, server: FakeServer, settings: Settings) -> None:
        self._server = server
        self.clock = lambda: server._table.now
        self.core = Core(settings, self.clock())
        self.post(lambda: server._cores.append(self.core))

    def post(self, step: Callable[[], object]) -> None:
        self._server._run(step)

    def submit(self, operation: Operation, loop: object = None) -> None:
        with self._server._mutex:
            self.post(operation.start)
            while not (operation.reported or self.core.router.usable or self._server._stepping):
                self._server._tick(self.core.timers.due)
            if isinstance(operation, Close) and not self.core.closed:
                self._limit_close()

    def _limit_close(self) -> None:
        """Bound the wait for blocks in real time too, because they do not run on the fake clock."""
        timer = threading.Timer(RELEASE_TIMEOUT, self.post, [self.core.shut_down])
        timer.daemon = True
        timer.start()
        Close(self.core).then(timer.cancel)

    def run(self, operation: Operation) -> None:
        with self._server._mutex:
            if self._server._stepping:
                self.defer(operation)
                return
        super().run(operation)


class _InstalledRunner(_Runner):
    """Runs an ordinary client in memory.

    A forked child must not enter its copy of the fake, whose mutex another thread may have held.
    """

    def __init__(self, server: FakeServer, settings: Settings) -> None:
        self._pid = os.getpid()
        settings = copy.copy(settings)  # A forked child needs the original.
        settings.ping_interval = _PING_INTERVAL
        super().__init__(server, settings)

    def forked(self) -> bool:
        if self._pid == os.getpid():
            return False
        self.core.closed = True
        for hold in self.core.holds.values():
            hold.fate = "forked"
        return True

    def post(self, step: Callable[[], object]) -> None:
        if not self.forked():
            super().post(step)


class _Faked(BaseClient):
    def __init__(self, server: FakeServer, options: ClientOptions) -> None:
        super().__init__("localhost", **(_DEFAULTS | options))
        self._server = server

    def _new_runner(self, settings: Settings) -> Runner:
        return _Runner(self._server, settings)


class _Client(_Faked, Client):
    pass


class _AioClient(_Faked, aio.Client):
    pass
