"""Clocks that run while the machine sleeps, and that freezegun and time-machine do not reach."""

import functools
import sys
import time
from collections.abc import Callable
from contextlib import suppress

_JITTER = 0.05  # A smaller difference between two clocks is no jump.


def _unfrozen(name: str) -> float:
    # freezegun also replaces the references that other modules have saved, except its own.
    read = getattr(sys.modules.get("freezegun.api"), "real_" + name, None) or getattr(time, name)
    return float(read())


def wall() -> float:
    """Return the real seconds since the epoch."""
    now = _unfrozen("time")
    with suppress(KeyError, AttributeError, ValueError):  # It is not loaded, or has just stopped.
        hatch = sys.modules["time_machine"].escape_hatch
        if hatch.is_travelling():
            return float(hatch.time.time())
    return now


def may_freeze() -> bool:
    """Report whether time.monotonic, and with it the timers of asyncio, may stop."""
    return "freezegun" in sys.modules


class JumpingClock:
    """The monotonic clock plus every forward jump of the wall clock. Any thread may read it."""

    def __init__(self) -> None:
        self._state = wall() - _unfrozen("monotonic"), 0.0

    def __call__(self) -> float:
        lead, slept = self._state
        # A pause between the readings must not look like a jump, so two of them bound the third.
        before, outside, after = _unfrozen("monotonic"), wall(), _unfrozen("monotonic")
        if (jump := outside - after - lead) > _JITTER:
            slept += jump
            self._state = outside - after, slept
        elif outside - before < lead - _JITTER:
            self._state = outside - before, slept
        return after + slept


def lease_clock() -> Callable[[], float]:
    """Return the clock by which leases end."""
    if (boottime := getattr(time, "CLOCK_BOOTTIME", None)) is not None:
        clock = functools.partial(time.clock_gettime, boottime)
        with suppress(OSError):  # Some sandboxes lack it.
            clock()
            return clock
    return JumpingClock()
