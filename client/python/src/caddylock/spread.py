"""Spreading keys, such as the shards of an outbox, evenly over the replicas of a service.

Each key has its own lock and token. The numbers of keys of two replicas differ by at most one, and
a join or a leave moves the fewest keys possible.
"""

from __future__ import annotations

import asyncio
import hashlib
from collections.abc import Awaitable, Callable, Iterable
from concurrent.futures import Future
from typing import Any

from . import aio
from ._arguments import Duration, encode_keys
from ._core import wire
from ._replica import TaskReplica, ThreadReplica, is_inside
from ._sync import Client
from .election import _C, _W, AsyncTerm, Term, _BaseElection, _check_function, _InTasks, _InThreads

__all__ = ["AsyncSpread", "Spread"]


def _membership_key(group: str, keys: list[bytes]) -> str:
    """Return the key that the replicas of one list share. All languages must agree on it."""
    digest = hashlib.sha256(b"\n".join(sorted(keys))).hexdigest()
    return f"{group}/spread-of-{len(keys)}-{digest[:8]}"


class _BaseSpread(_BaseElection[_C, _W]):
    """The validated arguments of a spread. Its key is that of the membership."""

    _kind, _task = "Spread", "work"

    def __init__(
        self,
        locks: _C,
        group: str,
        keys: Iterable[str],
        *,
        lease: Duration = 30,
        margin: Duration | None = None,
        interval: Duration = 1,
        on_error: Callable[[Exception], object] | None = None,
        note: str | None = None,
    ) -> None:
        """Create the spread of up to 256 keys, without contacting a server.

        Replicas divide a list only with those of their `group` that have the same keys, in any
        order. So a deploy can change the list.

        The options are those of an election. `interval` is also the pause between two polls of the
        share. `on_error` gets the errors of the work too, one at a time. Since Python 3.11 their
        tracebacks name the key. It may raise to end the replica.
        """
        if not isinstance(group, str):  # pyright: ignore[reportUnnecessaryIsInstance]
            raise TypeError(f"group is {group!r}; write a str, such as 'billing/outbox'")
        if not group:
            raise ValueError("the group is empty; write a name such as 'billing/outbox'")
        encoded = encode_keys(keys)
        if len(encoded) > wire.MAX_MEMBERS:
            raise ValueError(
                f"the spread has {len(encoded)} keys; list at most {wire.MAX_MEMBERS}, "
                "and hash your items into that many buckets"
            )
        self._keys = tuple(map(wire.text, encoded))
        key = _membership_key(group, encoded)
        client: Any = locks  # mypy does not pass a constrained type variable on to a base class.
        super().__init__(
            client, key, lease=lease, margin=margin, interval=interval, on_error=on_error, note=note
        )


class Spread(_BaseSpread[Client, "tuple[int, Future[None]]"], _InThreads):
    """The spread of keys over a group, for threads. Each `run` or `start` is a separate replica."""

    def run(self, work: Callable[[Term], object]) -> None:
        """Join the group, and call `work` in a thread for each key of this replica's share.

        The term's `key` names the shard. `work` must return when the term has `ended`, and must
        wait for its own threads and processes, because the key is released when it returns.

        Work that returns or raises never ends the replica. Its error is reported, and a later poll
        takes a key again. But an error that does not derive from `Exception`, as from `sys.exit`,
        ends the replica.

        If `work` does not return after a loss, the replica reports that and leaves the group, so
        that another replica takes the key. It keeps its other keys meanwhile, and joins again when
        that work has returned.

        `run` ends after `stop`, when all work has returned. It raises `ClientClosed`, `Refused` for
        the keys, the lease or the credentials, and `LockError` if the servers are too old.
        """
        self._check_plain_function("work", work)
        self._replicate(work, background=False)

    def start(self, work: Callable[[Term], object]) -> Future[None]:
        """Like `run`, in a daemon thread. Return its outcome. A failure is also logged."""
        self._check_plain_function("work", work)
        return self._start(lambda: self._replicate(work, background=True))

    def stop(self) -> None:
        """Leave the group for good: end all terms, and wait until all work has returned.

        It does not wait if the work or `on_error` calls it, or a signal handler during `run`.
        """
        self._stop.cancel()
        if not is_inside(self):
            self._wait_for_other_threads()

    def _replicate(self, work: Callable[[Term], object], *, background: bool) -> None:
        with self._counted_as_running():
            ThreadReplica(self, self._keys, work, background).run()


class AsyncSpread(_BaseSpread[aio.Client, "asyncio.Task[None]"], _InTasks):
    """`Spread` for asyncio. All its calls belong in one event loop."""

    async def run(self, work: Callable[[AsyncTerm], Awaitable[object]]) -> None:
        """Like `Spread.run`, with a task for each key. The end of a term cancels `work`.

        A library can drop the cancellation, so let long loops run only `while term.held`.

        Cancelling the caller also cancels all work, and waits for it.
        """
        _check_function("work", work)
        await self._spawn(TaskReplica(self, self._keys, work, background=False).run())

    def start(self, work: Callable[[AsyncTerm], Awaitable[object]]) -> asyncio.Task[None]:
        """Like `Spread.start`, in a new task, which it returns."""
        _check_function("work", work)
        return self._start(TaskReplica(self, self._keys, work, background=True).run)

    async def stop(self) -> None:
        """Leave the group for good: cancel all work, and wait until it has ended.

        It does not wait if the work calls it, or a task that the work has created. The work then
        gets its own cancellation from this call, unless it has had one.
        """
        self._stop.cancel()
        if is_inside(self):
            await asyncio.sleep(0)
        elif self._running:
            await asyncio.wait(self._running)
