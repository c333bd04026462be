"""The time that one dial may take."""

from .context import Context

_SLICES = 10  # make up the dial timeout
# A lookup takes 5 seconds if the first name server is silent, which is the whole default timeout.
# So a lookup that is still running after 1 second earns the dial 3 more.
_SLOW_LOOKUP_SLICES = 2
_GRACE_SLICES = 6


class DialTime:
    """Counts the time of a dial in slices.

    A dial needs several turns of an event loop. A turn that the program blocks costs only one
    slice, however long it takes.
    """

    def __init__(self, core: Context) -> None:
        self._core = core
        self._slice = core.settings.dial_timeout / _SLICES
        self._used, self._allowed = 0, _SLICES
        self.slice_end = core.now + self._slice
        self.looking_up = self.accepted = False  # The runner sets them.
        # Whether the dial was waiting for the server's answer at half of its time. That leaves out
        # a refused or lost dial, a slow lookup and a blocked program.
        self.unanswered = False

    def end_slice(self) -> None:
        """Count the slice that is over, and begin the next."""
        self._used += 1
        # A slight delay shortens the next slice, so that an idle program gives up on time.
        self.slice_end = max(self.slice_end + self._slice, self._core.now + self._slice / 2)
        if self._used == _SLICES // 2:
            self.unanswered = self.accepted
        slow_lookup = self.looking_up and self._used == _SLOW_LOOKUP_SLICES
        if slow_lookup and not self._core.settings.dial_timeout_set:
            self._allowed += _GRACE_SLICES

    def left(self) -> float:
        """Return the seconds until the dial fails."""
        later_slices = self._allowed - self._used - 1
        return max(0, self.slice_end - self._core.now) + later_slices * self._slice

    def is_over(self) -> bool:
        """Report whether the dial has failed."""
        return self._used >= self._allowed

    def enters_grace(self) -> bool:
        """Report whether the timeout has just passed, and the dial goes on for a slow lookup."""
        return self._used == _SLICES and not self.is_over()

    def reason(self) -> str:
        """Say what has taken too long."""
        if self.looking_up:
            return "timed out looking up the host's name"
        return f"no connection within {self._used * self._slice:g} s"
