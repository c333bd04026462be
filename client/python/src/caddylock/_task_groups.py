"""Keeping a failed task group from passing for a cancellation by the program.

If a child fails after its group's body has ended, the group cancels the parent task. Python 3.11
and 3.12 never withdraw that cancellation, so the task counts it for good. A candidate would leave
its election, and a block's next loss would raise `CancelledError` in place of `LockLost`.

So on these two versions, the first `async with` block wraps the exit of `TaskGroup` for the whole
process. Outside a block, the wrapper only calls the original.

Reliance: A group has the private `_parent_task` and `_parent_cancel_requested`. Nothing else tells
its cancellation from one by the program. See test_a_leader_whose_group_fails_campaigns_again.
"""

import sys
from functools import cache, wraps
from typing import Any

from ._work import open_work_of


@cache
def watch_task_groups() -> None:
    """Make a group in a block withdraw its own cancellation, as it does since Python 3.13."""
    if not (3, 11) <= sys.version_info < (3, 13):
        return
    group_type = sys.modules["asyncio.taskgroups"].TaskGroup
    leave = group_type.__aexit__

    @wraps(leave)
    async def watched(group: Any, *details: object, **named: object) -> object:
        task: Any = getattr(group, "_parent_task", None)
        enclosing = open_work_of(task)
        # The group itself withdraws a cancellation that it has requested during its body.
        may_miscount = enclosing and not group._parent_cancel_requested
        try:
            return await leave(group, *details, **named)
        finally:
            if may_miscount and group._parent_cancel_requested:
                group._parent_cancel_requested = False  # Another wrapper must not withdraw it too.
                task.uncancel()
                for work in enclosing:  # The threads of the cancelled children must keep the key.
                    work.note_withdrawn_cancellation()
            del details, task  # They would form a cycle with the error's traceback.

    group_type.__aexit__ = watched
