"""Waking many callers without a fight for the interpreter lock."""

from __future__ import annotations

import threading
from collections import deque

_MIN_CALLERS = 3  # For fewer, waking the relay's own thread again costs more than it saves.
_PATIENCE = 0.005  # Callers that the relay has not reached by then are woken all at once.


class Relay:
    """Wakes one caller, which wakes the next, and so on.

    Threads that wake together find the interpreter lock taken, so each must sleep and be woken a
    second time. In a relay, a thread does its work while the system is still waking the next one.

    A caller sleeps at a gate, which is a held lock that serves one wait.
    """

    def __init__(self) -> None:
        self.due: list[threading.Lock] = []  # the gates that the next `run` opens
        self._next: deque[threading.Lock] = deque()

    def run(self) -> None:
        """Open the gates that are due, and wait until the relay is through."""
        gates, self.due = self.due, []
        try:
            if len(gates) >= _MIN_CALLERS:
                self._pass_through(gates)
        finally:  # A caller that has left, or a busy thread, may have held up the relay.
            for gate in gates:
                try:
                    gate.release()
                except RuntimeError:  # It is open already.
                    pass

    def _pass_through(self, gates: list[threading.Lock]) -> None:
        finish = threading.Lock()
        finish.acquire()
        self._next.extend([*gates, finish])
        self.pass_on()
        finish.acquire(timeout=_PATIENCE)
        self._next.clear()

    def pass_on(self) -> None:
        """Open the next gate. A caller does this as soon as it wakes."""
        try:
            if self._next:
                self._next.popleft().release()
        except (IndexError, RuntimeError):  # `run` has stopped waiting.
            pass
