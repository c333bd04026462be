"""What the core knows of the code that acquires a lock and works under it."""

from math import inf
from typing import Any

from .._errors import LockError
from .._hook import EventKind, Trace
from . import wire


class Block:
    """A `with` block or a decorated call that is running, with the place where it began."""

    def __init__(self, thread: int) -> None:
        self.thread = thread
        self.task: object = None

    def lock_ended(self) -> None:
        """Interrupt the body, if that is possible, because the lock was taken away."""

    def leave(self) -> bool:
        """Stop interrupting the body. Report whether only that has cancelled it."""
        return False


class Caller:
    """The origin of one acquire. All its keys share it."""

    __slots__ = ("blocks", "client", "flow", "interrupted_at", "outcome", "place", "trace")

    def __init__(self, client: object, place: Any, flow: Any, trace: Trace | None) -> None:
        self.client = client  # This keeps it from being garbage collected.
        self.place = place  # the event loop, if there is one
        self.flow = flow  # the ID of the thread, or the task
        self.trace = trace
        self.blocks: list[Block] = []  # Any thread may change the list.
        self.interrupted_at = -inf  # when the client cancelled a block that has ended since
        # How a scheduled block has ended: b"ok", b"failed", or b"" while that is unknown.
        self.outcome: bytes | None = None

    def end_block(self, block: Block | None) -> bool:
        """Forget a block, and report whether no other remains."""
        try:
            if block:
                self.blocks.remove(block)
        except ValueError:
            pass
        return not self.blocks

    def emit(
        self, kind: EventKind, key: bytes, token: int, duration: float, error: LockError | None
    ) -> None:
        """Tell the hook, if there is one, of a step that ends now."""
        if self.trace:
            self.trace.emit(kind, wire.text(key), token, duration, error)
