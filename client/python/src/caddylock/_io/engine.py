"""A core on real sockets and a real clock."""

from __future__ import annotations

import atexit
import os
import selectors
import socket
import sys
from collections import deque
from collections.abc import Callable, Sequence
from contextlib import suppress

from .. import _clock
from .._core.connection import Connection
from .._core.core import Core
from .._core.operation import Operation
from .._errors import describe
from .._settings import Settings
from .channel import Channel
from .runner import Runner

_BATCH = 32  # The server works on these requests while the client prepares the next.
_MAX_SLEEP = 60.0
# The system's timers stop while the machine sleeps, so a holder looks at the clock this often.
_MAX_SLEEP_OF_HOLDER = 1.0
_SUSPENSION = 1.0  # A jump of the wall clock by more than this counts as a suspension.

Events = Sequence[tuple[selectors.SelectorKey, int]]


class Engine(Runner):
    """Advances a core step by step. A subclass waits for the selector between the steps."""

    def __init__(self, settings: Settings) -> None:
        self.clock = _clock.lease_clock()
        self.core = Core(settings, self.clock())
        self.selector: selectors.BaseSelector = selectors.DefaultSelector()
        self._channels: dict[Connection, Channel] = {}
        self._queue: deque[Operation | Callable[[], object]] = deque()
        self._bell, self._ringer = socket.socketpair()  # interrupts the wait for the selector
        self._bell.setblocking(False)
        self._ringer.setblocking(False)
        self.selector.register(self._bell, selectors.EVENT_READ)
        self._step_requested = False
        self._mid_step = False  # It stays set if an exception cuts a step short.
        # It is text, because the exception's frames would hide the end of an event loop.
        self._interruption = ""
        self._disposed = False
        self._wall_lead = _clock.wall() - self.clock()
        self._next_look = self.core.now
        self._pid = os.getpid()
        _engines.add(self)

    def post(self, step: Callable[[], object]) -> None:
        self.forked()
        self._queue.append(step)
        self._ring()

    def _ring(self) -> None:
        if self._disposed:
            self._run_queue()  # A closed core only rejects operations, which any thread can do.
        else:
            with suppress(OSError):
                self._ringer.send(b"\0")

    def _run_queue(self, limit: int = sys.maxsize) -> None:
        express, queue = self.core.express, self._queue
        while queue and limit:
            limit -= 1
            try:
                step = queue.popleft()
            except IndexError:
                return
            if isinstance(step, Operation):
                express.start(step)
            else:
                express.enrol()
                step()

    def _step(self, events: Events) -> None:
        core = self.core
        core.now = self.clock()
        if self._mid_step:
            core.recover(self._interruption)
            self._interruption = ""
            core.pool.changed.update(dict.fromkeys(self._channels))
            self._fire_timers()  # Holders must be told also if every read fails.
        self._mid_step = True
        # Replies come before timers, so that a pause of this process does not look like silence.
        for key, _ in events:
            if key.data:
                key.data.ready()
            else:
                with suppress(BlockingIOError):
                    self._bell.recv(4096)
        self._step_requested = False
        while len(self._queue) > _BATCH:
            self._run_queue(_BATCH)
            self._flush()
        self._run_queue()
        if core.timers.due <= core.now or core.now >= self._next_look:
            self._fire_timers()
        self._flush()
        self._mid_step = False

    def _note_interruption(self, error: BaseException) -> None:
        """Remember the exception that has cut a step short, for the recovery in the next one."""
        if self._mid_step:
            self._interruption = describe(error)

    def _fire_timers(self) -> None:
        core = self.core
        self._next_look = core.now + _MAX_SLEEP_OF_HOLDER / 2
        core.express.enrol()
        self._detect_suspension()
        core.timers.fire(core.now)

    def _detect_suspension(self) -> None:
        previous, self._wall_lead = self._wall_lead, _clock.wall() - self.clock()
        if self._wall_lead - previous > _SUSPENSION:
            self.core.renew_all()

    def _flush(self) -> None:
        changed = self.core.pool.changed
        while changed:
            connection = next(iter(changed))
            del changed[connection]
            channel = self._channels.get(connection)
            if channel and connection.error:
                channel.close()
                del self._channels[connection]
            elif channel:
                channel.flush()
            elif not connection.error:
                self._channels[connection] = channel = Channel(self, self.selector, connection)
                channel.dial()

    def _due(self) -> float:
        """Return when the next step must run at the latest."""
        core = self.core
        return min(core.timers.due, core.now + (_MAX_SLEEP_OF_HOLDER if core.holds else _MAX_SLEEP))

    def _time_to_sleep(self) -> float:
        return max(0, self._due() - self.clock())

    def _dispose(self) -> None:
        self._disposed = True
        for channel in self._channels.values():
            channel.close_socket()
        with suppress(OSError):  # A child does not inherit a kqueue.
            self.selector.close()
        self._bell.close()
        self._ringer.close()
        _engines.discard(self)
        self._run_queue()

    def finish(self) -> None:
        """Close for a thread that ends, and so will not end the blocks that it has left open."""
        self.close()
        self.post(self.core.shut_down)
        self.close()

    def forked(self) -> bool:
        # Servers such as uWSGI fork without running Python's hooks, so calls check this too.
        if self._pid == os.getpid():
            return False
        if not self._disposed:
            self.core.closed = self.core.closing = True
            for hold in (*self.core.holds.values(), *self.core.express.forget()):
                hold.fate = "forked"
            self._queue.clear()
            self._dispose()
        return True


_engines: set[Engine] = set()


@atexit.register
def close_all() -> None:
    """Close the clients of an exiting interpreter."""
    engines = list(_engines)
    for engine in engines:
        engine.post(engine.core.close)
    for engine in engines:
        engine.finish()


def _leave_to_parent() -> None:
    for engine in list(_engines):
        engine.forked()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_leave_to_parent)
