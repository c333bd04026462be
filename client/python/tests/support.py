"""Helpers of the tests."""

import asyncio
import os
import subprocess
import sys
import textwrap
import time
from pathlib import Path

PROJECT = Path(__file__).resolve().parent.parent
PATIENCE = 60
LONG = 600  # a lease that cannot expire within PATIENCE


def until(condition):
    deadline = time.monotonic() + PATIENCE
    while not condition():
        assert time.monotonic() < deadline, "the condition never held"
        time.sleep(0.001)


async def eventually(condition):
    await asyncio.to_thread(until, condition)


def fail_once(monkeypatch, owner, name, *, afterwards=False, error=MemoryError):
    """Make the next call of a method raise an error, before or after its work."""
    original = getattr(owner, name)

    def fail(*arguments):
        monkeypatch.setattr(owner, name, original)
        if afterwards:
            original(*arguments)
        raise error

    monkeypatch.setattr(owner, name, fail)


def environment(address):
    path = os.pathsep.join(str(PROJECT / name) for name in ("src", "examples", "tests", "tools"))
    return os.environ | {"LOCK_ADDR": address, "PYTHONPATH": path, "PYTHONUNBUFFERED": "1"}


def run_program(address, *parts):
    """Run source code in a new interpreter, which must end without an error or a warning."""
    source = "\n".join(map(textwrap.dedent, parts))
    # Python 3.12 warns about every fork of a process with threads.
    filters = ["-Werror", "-Wignore:This process", "-Wignore:unreleased lock"]
    command = [sys.executable, *filters, "-c", source]
    done = subprocess.run(
        command, env=environment(address), capture_output=True, text=True, timeout=2 * PATIENCE
    )
    assert (done.returncode, done.stderr) == (0, ""), done.stderr
    return done.stdout
