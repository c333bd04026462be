"""Counting the cancellations of a task, so that a block withdraws only its own.

Python 3.10 has no such count, so there the client counts the cancellations that it makes itself.
Otherwise an inner block would replace an outer block's cancellation with its own error. A program
that catches this error would then work on under the outer lock, which has ended too.
"""

import asyncio
import sys
from typing import Any
from weakref import WeakKeyDictionary

_counts: WeakKeyDictionary[asyncio.Task[Any], int] = WeakKeyDictionary()  # only on Python 3.10


def cancellations(task: asyncio.Task[Any] | None) -> int:
    """Return the number of a task's pending cancellations."""
    if not task:
        return 0
    if sys.version_info < (3, 11):
        return _counts.get(task, 0)
    return task.cancelling()


def cancel(task: asyncio.Task[Any]) -> bool:
    """Cancel a task, and report whether it was still running."""
    if sys.version_info < (3, 11):
        _counts[task] = cancellations(task) + 1
    return task.cancel()


def uncancel(task: asyncio.Task[Any]) -> int:
    """Withdraw a cancellation of `cancel`, and return how many remain."""
    if sys.version_info < (3, 11):
        _counts[task] -= 1
        return _counts[task]
    return task.uncancel()
