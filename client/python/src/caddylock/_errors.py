"""The exceptions. Their details are optional arguments, so that they survive pickling."""

from enum import Enum

from ._state import Holder


class LockError(Exception):
    """The base of this package's exceptions. Bad arguments raise ValueError or TypeError."""


class LockTimeout(LockError):
    """The key was not granted within the wait. The acquire holds nothing and has left the queue.

    `holder` held `key` just afterwards, or is the waiter that blocked a shared acquire. It is None
    if the key was free by then, or if the server did not tell.
    """

    def __init__(self, message: str, key: str = "", holder: Holder | None = None) -> None:
        super().__init__(message)
        self.key = key
        self.holder = holder


class LossReason(str, Enum):
    """Why a lock was lost. A member equals its value, and prints as it.

    The set is open: a later release may add reasons. Treat an unknown one like any other loss.
    """

    LEASE_OVER = "expired"
    """The lease ended by this process's clock, or only the margin is left of it."""
    NOT_HELD = "not-held"
    """The server says that the key is free."""
    TAKEN = "taken"
    """The server says that another token holds the key."""
    HELD_TOO_LONG = "at-most"
    """The time of `at_most` has passed."""
    COPIED = "copied"
    """Another process that was restored from the same snapshot has the lock."""
    FORKED = "forked"
    """The lock belongs to the parent of this process."""

    def __str__(self) -> str:
        return self.value

    def __repr__(self) -> str:
        return repr(self.value)


class LockLost(LockError):
    """The lock on `key` ended before its release, so another holder may have overlapped with it.

    This is a normal event after a long pause or an outage. `reason` is a `LossReason`. If failed
    renewals let the lease run out, their last failure is in the message and in `__cause__`.
    """

    def __init__(self, message: str, key: str = "", token: int = 0, reason: str = "") -> None:
        super().__init__(message)
        self.key = key
        self.token = token
        self.reason = reason


class LockReleased(LockError):
    """The lock is used after its release or after `detach`."""


class NotHeld(LockError):
    """The token does not hold the key. `code` is "not-held" if the key is free, else "taken"."""

    def __init__(self, message: str, code: str = "not-held") -> None:
        super().__init__(message)
        self.code = code


class Refused(LockError):
    """A limit or an access rule forbids the request. `code` is the protocol's, such as "denied"."""

    def __init__(self, message: str, code: str = "") -> None:
        super().__init__(message)
        self.code = code


class Unavailable(LockError):
    """No active server was usable. The message lists the failure of each address."""


class LeaseTooShort(LockError):
    """Five grants in a row ran out before a server confirmed them. The acquire holds nothing.

    The lease, less its margin, must cover two round trips.
    """


class ClientClosed(LockError):
    """The client was closed before or during the call."""


class AcquireCancelled(LockError):
    """A `Cancellation` ended the acquire. It holds nothing."""


class ClientRefused(Refused, Unavailable):
    """No server was usable, and at least one refused the client itself."""


class ReleasedByClose(LockReleased, ClientClosed):
    """Closing the client ended the lock."""


CLOSED = "the lock client is closed"
TOO_LONG = "exceeds the max_lease of the server or of this client's quota"

_REFUSALS = {
    "bad-lease": f"the lease {TOO_LONG}",
    "bad-limit": "the limit of holders is not the one that the access rules fix for the key",
    "bad-wait": "the wait is invalid",
    "bad-key": "the key is invalid or longer than the server's max_key_bytes",
    "too-many-keys": "the key limit of this client or of the server is reached",
    "too-many-waiters": "the waiter limit of the key, of this client or of the server is reached",
    "too-many-conns": "the connection limit of this client's quota or fair share is reached",
    "denied": (
        "its access rules do not allow it, the access token has expired or was removed, "
        "or an operator has removed the request from a queue"
    ),
    "cert-revoked": "the client certificate was revoked",
}

UNKNOWN_TOKEN = "the access token is unknown or has expired"

# The server's reply does not name the rule, so this is the likely remedy.
ACQUIRE_DENIED = (
    f"{_REFUSALS['denied']}; "
    "check the key's prefix: a team's keys usually begin with its name, as in TEAM/KEY"
)

TOKEN_WITHHELD = (
    "; the enclosing 'caddylock run' withheld its access token: use --pass-secrets there, "
    "or set LOCK_ACCESS_TOKEN_FILE in place of its --access-token-file"
)

NOT_HELD = {
    "not-held": "the lease ran out, or the lock was released",
    "taken": "another token holds the key",
}


def describe(error: BaseException) -> str:
    """Return the type and the message of an exception."""
    return f"{type(error).__name__}: {error}".removesuffix(": ")


def rejection(action: str, code: str, detail: str = "", *, withheld: bool = False) -> LockError:
    """Return the exception for an error code. `withheld` is `Settings.token_withheld`."""
    if code in NOT_HELD:
        return NotHeld(f"{action}: {NOT_HELD[code]}", code)
    detail = detail or _REFUSALS.get(code, "no reason given")
    advice = TOKEN_WITHHELD if withheld and code == "denied" else ""
    return Refused(f"{action}: refused by the lock server: {detail} ({code}){advice}", code)
