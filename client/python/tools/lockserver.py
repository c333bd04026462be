"""Runs the test server that check.sh has built."""

import os
import subprocess
from contextlib import contextmanager


@contextmanager
def lockserver(*flags):
    """Yield the address of a new server."""
    command = [os.environ["CADDYLOCK_TEST_SERVER"], *flags]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as run:
        address = run.stdout.readline().strip()
        if not address:
            raise RuntimeError(f"{command} did not start")
        yield address
