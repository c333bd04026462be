"""A client for the caddylock lock server.

    locks = Client(["lock1:7301", "lock2:7301"])
    with locks.lock("reports/daily", lease=30, wait=60) as lock:
        write_report(token=lock.token)

`caddylock.aio` has the same API for asyncio, and `caddylock.testing` has a fake server.
"""

from . import _logging
from ._arguments import Duration, LockOptions
from ._cancellation import Cancellation
from ._errors import (
    AcquireCancelled,
    ClientClosed,
    LockError,
    LockLost,
    LockReleased,
    LockTimeout,
    LossReason,
    NotHeld,
    Refused,
    Unavailable,
)
from ._hook import Event
from ._settings import ClientOptions
from ._state import Holder, Status
from ._sync import Client, Lock, MultiLock, Scope, TryScope, current_lock, current_multi_lock
from ._tls import TLS

__version__ = "0.6.0"

__all__ = [
    "TLS",
    "AcquireCancelled",
    "Cancellation",
    "Client",
    "ClientClosed",
    "ClientOptions",
    "Duration",
    "Event",
    "Holder",
    "Lock",
    "LockError",
    "LockLost",
    "LockOptions",
    "LockReleased",
    "LockTimeout",
    "LossReason",
    "MultiLock",
    "NotHeld",
    "Refused",
    "Scope",
    "Status",
    "TryScope",
    "Unavailable",
    "current_lock",
    "current_multi_lock",
]

_logging.install()

# Tracebacks and pickles then show the public names.
for _class in (LossReason, LockError, *LockError.__subclasses__()):
    _class.__module__ = __name__
