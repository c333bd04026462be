"""Logging in a program that has not configured it, or whose configuration fails."""

import logging
import sys
import traceback
from collections.abc import Generator
from contextlib import contextmanager, suppress

_log = logging.getLogger("caddylock")
unprotected = _log.getChild("unprotected")  # warns of work that outlives its block or its lock
unmonitored = _log.getChild("unmonitored")  # warns of a job that may raise no alert


@contextmanager
def reporting() -> Generator[None, None, None]:
    """Surround a call of a logger, so that its failure cannot cut a step of the client short.

    The program's handlers, filters and record factory may raise. Their error goes to standard
    error, as with Python's own handlers. A wrapper for the logger would not do, because it would
    change the line that a record names, or the arguments that a test's mock of the logger gets.
    """
    try:
        yield
    except Exception:
        if logging.raiseExceptions:
            with suppress(Exception):
                sys.stderr.write(f"--- Logging error ---\n{traceback.format_exc()}")


class _Fallback(logging.Handler):
    """Passes a record to Python's handler of last resort, unless another handler gets it."""

    def emit(self, record: logging.LogRecord) -> None:
        configured = _log.handlers != [self] or not _log.propagate or logging.root.handlers
        urgent = record.name in (unprotected.name, unmonitored.name)
        unseen = record.levelno >= logging.ERROR or urgent
        if logging.lastResort and unseen and not configured:
            logging.lastResort.handle(record)


def install() -> None:
    """Print only errors, unprotected work and unmonitored jobs, which no caller learns of."""
    _log.addHandler(_Fallback(logging.WARNING))
