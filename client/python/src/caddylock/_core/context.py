"""The state that every layer shares."""

from math import floor

from .._settings import Settings
from .identity import Identity
from .timers import Timers


class Context:
    """A client's settings, time, ID and tags."""

    def __init__(self, settings: Settings, now: float) -> None:
        self.settings = settings
        self.now = now
        self._created = now
        self._last_tag = 0
        self.timers = Timers()
        self.identity = Identity(settings.new_id, self.timers, lambda: self.now)
        self.closed = False

    def new_tag(self) -> int:
        """Return a tag that this client has not used."""
        self._last_tag += 1
        return self._last_tag

    def new_acquire_tag(self) -> int:
        """Return a tag from the clock. Copies of a process would count alike, and share grants."""
        tag = floor((self.now - self._created) * 1e9)
        if tag <= self._last_tag:  # Calling `max` would slow every acquire.
            tag = self._last_tag + 1
        self._last_tag = tag
        return tag
