"""What the core knows of the code that acquires a lock and works under it."""

from dataclasses import dataclass, field

from .._errors import LockError
from .._hook import EventKind, Trace
from . import wire


@dataclass(eq=False)
class Block:
    """A `with` block or a decorated call that is running, with the place where it began."""

    thread: int
    task: object = None

    def leave(self) -> bool:
        """Stop interrupting the body. Report whether only that has cancelled it."""
        return False


@dataclass(eq=False)
class Caller:
    """The origin of one acquire. All its keys share it."""

    client: object = None  # This keeps it from being garbage collected.
    flow: object = None  # the ID of the thread, or the task
    trace: Trace | None = None
    blocks: list[Block] = field(default_factory=list[Block])  # Any thread may change the list.
    in_doubt: bool = False  # A block has ended, but its work may go on.

    def emit(
        self, kind: EventKind, key: bytes, token: int, duration: float, error: LockError | None
    ) -> None:
        """Tell the hook, if there is one, of a step that ends now."""
        if self.trace:
            self.trace.emit(kind, wire.text(key), token, duration, error)
