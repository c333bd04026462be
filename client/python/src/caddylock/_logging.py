"""What the logger does in a program that has not configured logging."""

import logging

_log = logging.getLogger("caddylock")
unprotected = _log.getChild("unprotected")  # warns of work that outlives its block
unmonitored = _log.getChild("unmonitored")  # warns of a job that may raise no alert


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
