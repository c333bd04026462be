"""Keeps an asyncio block, and so its lock, from ending before its thread or child process."""

import asyncio
import os
import signal
from collections.abc import Awaitable, Callable
from contextlib import suppress
from subprocess import PIPE, Popen
from typing import TypeVar

import anyio

T = TypeVar("T")


async def wait_or_stop(work: Awaitable[T], stop: Callable[[], object]) -> T:
    """Wait for `work`. After a cancellation, call `stop` and wait again.

    That wait outlasts further cancellations, which Starlette sends when a caller disconnects.
    """
    job = asyncio.ensure_future(work)
    try:
        return await asyncio.shield(job)
    except asyncio.CancelledError:
        stop()
        with anyio.CancelScope(shield=True):  # Needed only under Starlette or anyio.
            while not job.done():
                with suppress(asyncio.CancelledError):
                    await asyncio.wait([job])
        raise


async def run_child(*command: str) -> tuple[int, bytes, bytes]:
    """Run a command on Unix, and return its exit code, output and errors.

    The command gets its own session, so that a cancellation can signal its whole group.
    """
    child = Popen(command, stdout=PIPE, stderr=PIPE, start_new_session=True)

    def stop() -> None:
        with suppress(ProcessLookupError):
            os.killpg(child.pid, signal.SIGTERM)

    # communicate waits for every process that has inherited a pipe.
    output, errors = await wait_or_stop(asyncio.to_thread(child.communicate), stop)
    return child.returncode, output, errors
