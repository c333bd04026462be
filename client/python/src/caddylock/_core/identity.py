"""The client's ID, and the hellos by which a server tells copies of a process apart."""

from collections.abc import Callable
from math import inf

from .timers import Timers

_HELLO_WAIT = 0.1  # A silent server delays the hello to another one by at most this.

Greet = Callable[[int], object]  # sends a hello with the given connection number


class Identity:
    """Sends one hello at a time, so that the client's own hellos rarely overtake each other.

    A server rejects a number that does not exceed all earlier ones of the ID. If that happens to
    the greatest number that this process has sent, another process has sent one as great.
    """

    def __init__(self, new_id: Callable[[], str], timers: Timers, now: Callable[[], float]) -> None:
        self._new_id = new_id
        self._timers = timers
        self._now = now
        self.id = new_id()
        self._may_be_copy = False
        self._greatest = 0
        self._queue: dict[Greet, None] = {}
        self._next_hello = -inf

    def enqueue(self, greet: Greet) -> None:
        """Call greet when the previous hello is answered or late."""
        self._queue[greet] = None
        self.wake()

    def dequeue(self, greet: Greet, number: int) -> None:
        """Record that a connection got the answer to its hello, or has closed."""
        self._queue.pop(greet, None)
        if number == self._greatest:
            self._next_hello = -inf
            self._timers.set(self, self._now())

    def wake(self) -> None:
        """Send the next hello, if that is due."""
        if self._queue and self._now() >= self._next_hello:
            greet = next(iter(self._queue))
            del self._queue[greet]
            self._greatest += 1
            self._next_hello = self._now() + _HELLO_WAIT
            greet(self._greatest)
        if self._queue:
            self._timers.set(self, self._next_hello)

    def connection_ended(self, accepted_as: str) -> None:
        """Record the end of a connection. A copy always finds its accepted ones dead."""
        self._may_be_copy |= accepted_as == self.id

    def is_shared(self, rejected: int) -> bool:
        """Report whether "client-in-use" for a number shows that another process has the ID."""
        return self._may_be_copy and rejected == self._greatest

    def replace(self) -> None:
        """Take a new ID. The numbers go on, so that none names an old and a new connection."""
        self.id, self._may_be_copy = self._new_id(), False
