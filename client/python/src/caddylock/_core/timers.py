"""Deadlines, for which a runner needs only one timer."""

import heapq
import itertools
import random
from math import inf
from typing import Protocol

# The global generator belongs to the program, which may have seeded it.
_random = random.SystemRandom()


def jitter(seconds: float) -> float:
    """Vary a pause by 20%, so that the clients of a restarted server do not act at once."""
    return seconds * _random.uniform(0.8, 1.2)


class Sleeper(Protocol):
    """An object with a deadline."""

    def wake(self) -> None:
        """Do any work that is due, and set the next deadline. An early call must be harmless."""


class Timers:
    """At most one deadline for each sleeper.

    Most deadlines are cleared within moments, so they enter the heap only when a timer fires.
    """

    def __init__(self) -> None:
        self.due = inf  # when to call `fire`; it may be too early
        self._fresh: dict[Sleeper, float] = {}
        self._queued: dict[Sleeper, int] = {}  # the number of the valid heap entry
        self._heap: list[tuple[float, int, Sleeper]] = []
        self._numbers = itertools.count()

    def set(self, sleeper: Sleeper, at: float) -> None:
        """Replace the deadline of a sleeper."""
        self._queued.pop(sleeper, None)
        self._fresh[sleeper] = at
        if at < self.due:
            self.due = at

    def clear(self, sleeper: Sleeper) -> None:
        """Remove the deadline of a sleeper."""
        self._queued.pop(sleeper, None)
        self._fresh.pop(sleeper, None)

    def fire(self, now: float) -> None:
        """Wake the sleepers that are due, in the order of their deadlines."""
        while self.due <= now:
            self._queue_fresh()
            while self._heap and self._heap[0][0] <= now:
                _, number, sleeper = heapq.heappop(self._heap)
                if self._queued.get(sleeper) == number:
                    del self._queued[sleeper]
                    sleeper.wake()
            self.due = min([self._heap[0][0] if self._heap else inf, *self._fresh.values()])

    def _queue_fresh(self) -> None:
        if len(self._heap) > 2 * len(self._queued):
            self._heap = sorted(item for item in self._heap if self._queued.get(item[2]) == item[1])
        for sleeper, at in self._fresh.items():
            if at < inf:
                self._queued[sleeper] = number = next(self._numbers)
                heapq.heappush(self._heap, (at, number, sleeper))
        self._fresh.clear()
