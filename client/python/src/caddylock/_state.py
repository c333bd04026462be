"""The server's answers about a key."""

from dataclasses import dataclass


@dataclass(frozen=True)
class Status:
    """The state of a key. It may have changed already, so use it only for monitoring."""

    token: int
    """The greatest fencing token among the holders, or 0 if the key is free."""
    lease_left: float
    """The holders' longest remaining lease, in seconds."""
    waiters: int
    """The number of acquires that wait for the key."""


@dataclass(frozen=True)
class Holder:
    """The longest-standing holder of a key. It prints as "held by sync on web3 for 4 min".

    In a `LockTimeout` it is the first waiter instead, if only that blocked a shared acquire. Then
    `token` is 0, `holders` is the number of waiters, and `age` is the time in the queue.
    """

    name: str
    """The holder's "name@host", or "". Clients choose their names, so a name proves nothing."""
    token: int
    """Its fencing token."""
    holders: int
    """The number of holders of the key, including this one."""
    age: float
    """The seconds since its grant."""
    note: str = ""
    """The `note` of its acquire, unchanged, or ""."""

    def __str__(self) -> str:
        note = f", note: {_quote(self.note)}" if self.note else ""
        return self._phrase() + note

    def _phrase(self) -> str:
        name = self.name.replace("@", " on ") or "an unnamed client"
        if not self.token:
            return f"blocked by an earlier waiter: {name} has waited for {_format_age(self.age)}"
        others = f", and by {self.holders - 1} more" if self.holders > 1 else ""
        return f"held by {name} for {_format_age(self.age)}{others}"


def _quote(text: str) -> str:
    """Quote another client's text, so that it cannot control a terminal or forge a log line."""
    escaped = "".join(repr(char)[1:-1] for char in text).replace('"', r"\"")
    return f'"{escaped}"'


def _format_age(age: float) -> str:
    for unit, seconds in (("days", 86400), ("h", 3600), ("min", 60)):
        if age >= 2 * seconds:
            return f"{int(age / seconds)} {unit}"
    return f"{int(age)} s" if age >= 1 else "less than 1 s"
