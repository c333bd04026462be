"""What the logger does in a program that has not configured logging."""

import logging

_log = logging.getLogger("caddylock")


class _Fallback(logging.Handler):
    """Passes a record to Python's handler of last resort, unless another handler gets it."""

    def emit(self, record: logging.LogRecord) -> None:
        configured = _log.handlers != [self] or not _log.propagate or logging.root.handlers
        if logging.lastResort and not configured:
            logging.lastResort.handle(record)


def install() -> None:
    """Keep warnings silent, and print errors, because no caller learns of those."""
    _log.addHandler(_Fallback(logging.ERROR))
