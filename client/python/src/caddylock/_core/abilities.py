"""What the server behind one connection can do."""

from collections.abc import Callable

from . import wire
from .context import Context
from .timers import Sleeper


class Abilities:
    """A question that is asked at most once, and its answer."""

    def __init__(self, core: Context) -> None:
        self._core = core
        self._tag: int | None = None
        self.asked_at = 0.0
        self.answered = False
        self.names: list[bytes] = []
        self.waiting: dict[Sleeper, None] = {}

    def ask(self, write: Callable[[bytes], None]) -> None:
        """Send the question, unless it was sent before."""
        if self._tag is None:
            self._tag = self._core.new_tag()
            self.asked_at = self._core.now
            write(b"K#%d 0 can facts details\n" % self._tag)

    def is_answered_by(self, reply: wire.Reply) -> bool:
        """Report whether a reply belongs to the question."""
        return reply.tag == self._tag

    def learn(self, reply: wire.Reply) -> None:
        """Keep the answer. An older server refuses the question, and so names nothing."""
        self.names = reply.key.split() if reply.kind == b"F" else []
        self.answered = True
        self.wake_waiting()

    def wake_waiting(self) -> None:
        """Wake the requests that wait for the answer."""
        for request in self.waiting:
            self._core.timers.set(request, self._core.now)
        self.waiting.clear()
