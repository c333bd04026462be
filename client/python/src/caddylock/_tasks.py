"""Counting the cancellations of a task, so that a block withdraws only its own.

An inner block must not replace an outer block's cancellation with its own error. A program that
catches this error would work on under the outer lock, which has ended too.
"""

import asyncio
import sys
from typing import Any
from weakref import WeakKeyDictionary

_own: WeakKeyDictionary[asyncio.Task[Any], int] = WeakKeyDictionary()


def cancellations(task: asyncio.Task[Any] | None) -> int:
    """Return the number of a task's pending cancellations.

    Python 3.10 does not count them, so there only the client's own are known.
    """
    if sys.version_info >= (3, 11) and task:
        return task.cancelling()
    return own_cancellations(task)


def own_cancellations(task: asyncio.Task[Any] | None) -> int:
    """Return how many of a task's pending cancellations come from `cancel`."""
    return _own.get(task, 0) if task else 0


def cancel(task: asyncio.Task[Any]) -> bool:
    """Cancel a task, and report whether it was still running."""
    _own[task] = own_cancellations(task) + 1
    return task.cancel()


def uncancel(task: asyncio.Task[Any]) -> int:
    """Withdraw a cancellation of `cancel`, and return how many of any origin remain."""
    _own[task] -= 1
    if sys.version_info >= (3, 11):
        task.uncancel()
    return cancellations(task)
