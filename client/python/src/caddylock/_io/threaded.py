"""An engine with a background thread."""

from __future__ import annotations

import logging
import select
import sys
import threading
import time
from contextlib import suppress
from functools import partial
from math import inf
from types import BuiltinFunctionType
from typing import Any

from .._core.operation import Operation
from .._core.request import Request
from .._errors import Unavailable
from .._logging import reporting
from .._settings import Settings
from .engine import Engine
from .relay import Relay
from .runner import SIGNAL_CHECK

_DIRECT_WAIT_MS = 10  # A caller then leaves its request to the thread.
_STAND_BACK = 0.02  # After a direct call, the thread looks at the sockets only this often.
_PAUSE_AFTER_ERROR = 0.2


class ThreadEngine(Engine):
    """Serves all callers, timers and connections from one daemon thread.

    Handing a request to the thread and back costs more than a round trip on a fast network. A
    lone caller therefore writes its request and reads the reply itself.
    """

    def __init__(self, settings: Settings) -> None:
        super().__init__(settings)
        self._mutex = threading.RLock()  # guards the core, and only its owner can release it
        self._entered: set[int] = set()  # the threads that hold the mutex or wait for it
        self._relay = Relay()
        self._callers: dict[Operation, threading.Lock] = {}  # the gate at which each one waits
        self._failed = False  # An exception has ended a turn, and no later turn has made up for it.
        self._last_direct = self._asleep_until = -inf
        # Windows has no poll, and under gevent a switch to the thread is cheaper than its poll.
        self._may_go_direct = isinstance(getattr(select, "poll", None), BuiltinFunctionType)
        self._ident = 0  # of the thread
        self._main_ident = threading.main_thread().ident  # Only that thread gets signals.
        self._thread = threading.Thread(target=self._serve, name="caddylock", daemon=True)
        try:
            self._thread.start()
        except RuntimeError:
            self._dispose()
            raise

    def _serve(self) -> None:
        self._ident = threading.get_ident()
        # Every caller and every lease depends on this thread, so it outlives any exception. Under
        # gevent, even a signal's exception can arrive here. Only the `kill` of gevent or eventlet
        # ends the thread, because that function waits for its end.
        kill: Any = getattr(sys.modules.get("greenlet"), "GreenletExit", ())
        while not self.core.closed:
            try:
                try:
                    self._turn()
                except kill:
                    raise
                except BaseException as error:
                    self._pause_after_error(error)
            except kill:
                raise
            except BaseException:  # The pause and its report need memory too.
                pass
        self._dispose()
        self._rescue_callers()
        self._relay.run()

    def _pause_after_error(self, error: BaseException) -> None:
        if not self._disposed:
            self._failed = True
            time.sleep(_PAUSE_AFTER_ERROR)
            self._note_interruption(error)
            with reporting():
                logging.getLogger("caddylock").exception("unexpected error: reconnecting")

    def _rescue_callers(self) -> None:
        """Fail or restart the operations that a failed turn may have dropped."""
        if not self._failed:
            return
        for operation, gate in self._callers.copy().items():
            if not operation.reported and (self.core.closed or not operation.can_resume()):
                self._queue.append(operation.orphan)
                operation.report(Unavailable("an unexpected error has interrupted the lock client"))
            if operation.reported:
                self._relay.due.append(gate)
            elif not operation.started:
                self._queue.append(operation)
        self._failed = False

    def _turn(self) -> None:
        timeout = 0 if self._queue or self._failed else self._time_to_sleep()
        if not self._has_requests() and self.clock() < self._last_direct + _STAND_BACK:
            self._poll(self._bell.fileno(), min(timeout, _STAND_BACK) * 1000)
            timeout = 0
        events = self.selector.select(timeout)
        if self._disposed:  # gevent's threads survive a fork.
            return
        self._entered.add(threading.get_ident())
        with self._mutex:
            self._step(events)
            self._rescue_callers()
            self._asleep_until = self._due()
        self._entered.discard(threading.get_ident())
        self._wake_callers()

    def _wake_callers(self) -> None:
        # The woken callers need not ring, so their next requests share one step and one write.
        self._step_requested = True
        try:
            self._relay.run()
        finally:
            self._step_requested = False

    def _has_requests(self) -> bool:
        core = self.core
        return bool(core.operations or core.express.acquires or core.express.releases)

    def _poll(self, fd: int, milliseconds: float) -> None:
        poller = select.poll()
        poller.register(fd, select.POLLIN)
        poller.register(self._bell, select.POLLIN)
        poller.poll(milliseconds)

    def submit(self, operation: Operation, loop: object = None) -> None:
        self._queue.append(operation)
        if not self._step_requested or self._disposed:
            self._step_requested = True
            self._ring()

    def _would_deadlock(self, ident: int) -> bool:
        """Report whether a handler or a finalizer has interrupted a thread's own step."""
        return (ident == self._ident or ident in self._entered) and not self._disposed

    def run(self, operation: Operation) -> None:
        ident = threading.get_ident()
        if self._would_deadlock(ident):
            self.defer(operation)
            return
        if not self._step_requested and self._finish_directly(operation, ident):
            return
        gate = threading.Lock()
        gate.acquire()
        operation.on_report = partial(self._wake, gate)
        if operation.reported:
            return
        timeout = SIGNAL_CHECK if ident == self._main_ident else -1
        try:
            self._callers[operation] = gate
            self.submit(operation)
            while not gate.acquire(True, timeout) and not operation.reported:
                pass
        finally:
            self._callers.pop(operation, None)
        self._relay.pass_on()

    def _finish_directly(self, operation: Operation, ident: int) -> bool:
        """Start the request of a lone caller, and report whether it has its outcome."""
        busy = self._entered or self._queue or self._has_requests() or self.core.closed
        if busy or not self._may_go_direct or not isinstance(operation, Request):
            return False
        try:
            self._entered.add(ident)
            with self._mutex:
                self._run_directly(operation)
            self._entered.discard(ident)
        except BaseException:  # A signal could also strike at the start of a finally block.
            # Newer Pythons can run a handler between taking the mutex and entering the block.
            with suppress(RuntimeError):
                self._mutex.release()
            self._entered.discard(ident)
            raise
        return operation.reported

    def _wake(self, gate: threading.Lock) -> None:
        """Wake a caller. The engine's thread leaves that to the relay, which follows its step."""
        if self._disposed or threading.get_ident() != self._ident:
            gate.release()
        else:
            self._relay.due.append(gate)

    def _run_directly(self, request: Request) -> None:
        core = self.core
        if self._mid_step or self._has_requests() or core.closing or not core.router.usable:
            return
        self._mid_step = True
        self._last_direct = core.now = self.clock()
        connection = core.express.start(request)
        self._flush()
        connection = request.current.connection if request.current else connection
        if connection and not connection.error and not request.reported:
            channel = self._channels[connection]
            self._mid_step = False  # Most signals strike during the wait, which harms nothing.
            self._poll(channel.fd, _DIRECT_WAIT_MS)
            self._mid_step = True
            channel.ready()
        self._mid_step = False
        if self._due() < self._asleep_until or core.pool.changed or self._has_requests():
            self._ring()

    def close(self) -> None:
        self.post(self.core.close)
        ident = threading.get_ident()
        if not self.forked() and not self._would_deadlock(ident) and self._thread.is_alive():
            super().close()
            if self.core.closed:
                self._thread.join()
