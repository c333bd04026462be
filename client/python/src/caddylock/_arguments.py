"""Validation of the arguments of calls. It runs before anything is sent."""

from collections.abc import Iterable
from datetime import timedelta
from functools import lru_cache
from itertools import pairwise
from math import inf
from typing import Any, TypeAlias, TypedDict, cast

from ._core import wire

Duration: TypeAlias = float | timedelta
"""A number of seconds, or a timedelta."""

# A candidate asks for offers only with a shorter lease, because a busy event loop misses them.
# From this lease on, the server drops a dead candidate before its dead leader's lease ends.
_OFFER_BELOW_LEASE = 30


class LockOptions(TypedDict, total=False):
    """The keyword arguments of `lock`, `acquire` and their forms for several keys."""

    lease: Duration
    """How long the server keeps the lock without a renewal. The default is 30 seconds."""
    wait: Duration | None
    """How long to wait for a held key. 0 tries once. The default, None, waits forever."""
    margin: Duration
    """Ends a lock that was not renewed this long before its lease, so that its work stops in time.

    It is at most a quarter of the lease. The default is 0.
    """
    renew: bool
    """False turns off the automatic renewal after each third of the lease."""
    shared: bool
    """True tolerates any number of other shared holders, as a reader does."""
    limit: int | None
    """The most holders of the key that the lock tolerates, itself included."""
    at_least: Duration | None
    """Keeps the key locked for this time after the grant, even after a release or a crash."""
    at_most: Duration | None
    """Releases the key this long after the grant. The lock then counts as lost."""
    holder_lookup: bool
    """False saves the round trip that names the holder in a `LockTimeout`."""
    note: str | None
    """A reason or an address, which others see in `Holder.note` and in their `LockTimeout`.

    It is one line of at most 512 bytes of UTF-8.
    """
    monitor: Duration | None
    """Makes the server raise an alert if a block fails, or the key is not granted for this long.

    It is at least 1 second, and lasts until `caddylock unmonitor KEY`. Of several keys, the first
    in your list is monitored. A pool cannot be monitored.

    `sys.exit(0)` in the block is a success, so a signal handler should exit with another code.

    After the grant, the call waits for the server's confirmation for at most 5 seconds or a third
    of the lease. Without one it still succeeds, and the logger `caddylock.unmonitored` warns.
    """


class Terms:
    """Validated `LockOptions`. Times are seconds, and a shared lock has an infinite `limit`."""

    def __init__(self, options: LockOptions) -> None:
        if not options.keys() <= LockOptions.__optional_keys__:
            unknown = min(options.keys() - LockOptions.__optional_keys__)
            known = ", ".join(LockOptions.__annotations__)
            raise TypeError(f"unknown lock option {unknown!r}; use one of {known}")
        wait, least, most = options.get("wait"), options.get("at_least"), options.get("at_most")
        self.lease = seconds("lease", options.get("lease", 30))
        self.margin = check_margin(options.get("margin", 0), self.lease)
        self.wait = inf
        if wait is not None:
            self.wait = seconds("wait", wait, zero="0 to try once, None to wait forever")
        self.at_least = 0.0 if least is None else seconds("at_least", least)
        self.at_most = inf if most is None else seconds("at_most", most)
        if self.at_least > self.at_most:
            raise ValueError(f"at_least ({least}) exceeds at_most ({most}); write a shorter one")
        self.limit = _limit(_flag("shared", options.get("shared", False)), options.get("limit"))
        self.renew = _flag("renew", options.get("renew", True))
        self.holder_lookup = _flag("holder_lookup", options.get("holder_lookup", True))
        self.note = encode_note(options.get("note"))
        self.monitor = _monitor(options.get("monitor"))
        self.scheduled = bool(self.at_least or self.monitor)
        # Without an offer, a candidate that has died with its leader would get the key for a lease.
        self.offer = self.wait == wire.CANDIDATE_WAIT and self.lease < _OFFER_BELOW_LEASE
        self.plain = not self.scheduled and most is None and not self.margin and not self.offer
        # The fast path sends this between the tag and the key.
        self.fields = b"%b %b " % (self.note, wire.terms(self.lease, self.limit, self.wait))


def terms_of(options: LockOptions) -> Terms:
    """Return the terms for options. They are cached, because programs repeat their options."""
    try:
        return _known_terms(**options)
    except TypeError:  # The cache cannot hash a value, or a value is invalid.
        pass
    return Terms(options)


@lru_cache(maxsize=128, typed=True)
def _known_terms(**options: Any) -> Terms:
    return Terms(cast("LockOptions", options))


def trying(options: LockOptions) -> LockOptions:
    """Return the options of a try, which does not wait by default and has no error to explain."""
    return {"wait": 0, "holder_lookup": False, **options}


def _in_seconds(name: str, value: object) -> float:
    if isinstance(value, timedelta):
        value = value.total_seconds()
    if isinstance(value, bool) or not isinstance(value, (int, float)):
        raise TypeError(f"{name} is {value!r}; write a number of seconds or a timedelta")
    return value


def seconds(name: str, value: object, *, zero: str = "") -> float:
    """Return a duration within the protocol's range. `zero` allows 0 and explains it."""
    value = _in_seconds(name, value)
    if value > 0:
        return max(wire.MIN_TIME, min(value, wire.MAX_TIME))
    if zero and value == 0:
        return 0.0
    others = f"{zero}, or " if zero else ""
    raise ValueError(f"{name} is {value!r}; write {others}a positive number of seconds")


def max_margin(lease: float) -> float:
    """Return the longest margin. Renewals come earlier by the margin, and need time in between."""
    return lease / 4


def check_margin(value: object, lease: float) -> float:
    """Return a margin that fits the lease."""
    margin = seconds("margin", value, zero="0 for none")
    if margin > max(max_margin(lease), wire.MIN_TIME):
        raise ValueError(
            f"margin ({margin:g} s) exceeds a quarter of the lease ({lease:g} s); "
            "write a shorter margin or a longer lease"
        )
    return min(margin, max_margin(lease))


def encode_note(note: object) -> bytes:
    """Return the fact that carries a note, or b"" for none."""
    if note is None or note == "":
        return b""
    if not isinstance(note, str):
        raise TypeError(f"note is {note!r}; write a str")
    try:
        encoded = note.encode()
    except UnicodeEncodeError:
        raise ValueError("the note is not valid Unicode; remove its surrogates") from None
    if len(encoded) > wire.MAX_NOTE:
        raise ValueError(f"the note is {len(encoded)} bytes long; use at most {wire.MAX_NOTE}")
    if "\0" in note or "\r" in note or "\n" in note:
        raise ValueError(f"the note {note!r} contains NUL, CR or LF; write one line of text")
    return wire.note(encoded)


def _monitor(value: object) -> float:
    if value is None:
        return 0.0
    interval = _in_seconds("monitor", value)
    if not 1 <= interval <= wire.MAX_TIME:
        raise ValueError(f"monitor is {interval!r}; write from 1 to {wire.MAX_TIME:.0f} seconds")
    return interval


def _flag(name: str, value: object) -> bool:
    if value is True or value is False:
        return value
    raise TypeError(f"{name} is {value!r}; write True or False")


def _limit(shared: bool, limit: object) -> float:
    if limit is None:
        return inf if shared else 1
    if shared:
        raise ValueError("shared=True means that there is no limit; pass either shared or limit")
    return _integer("limit", limit, 1, wire.MAX_LIMIT)


def _integer(name: str, value: object, low: int, high: int) -> int:
    if isinstance(value, bool) or not isinstance(value, int):
        raise TypeError(f"{name} is {value!r}; write an int")
    if not low <= value <= high:
        raise ValueError(f"{name} is {value}; write a number from {low} to {high}")
    return value


DEFAULT_TERMS = Terms({})


def check_token(token: object) -> int:
    """Return a token that the protocol can carry."""
    return _integer("token", token, 0, 2**64 - 1)


def encode_key(key: object) -> bytes:
    """Return a key as the protocol carries it."""
    if not isinstance(key, str):
        raise TypeError(
            f"the key is {key!r}; write a str, or use lock_all or acquire_all for several keys"
        )
    if not key:
        raise ValueError("the key is empty; write a name such as 'reports/daily'")
    encoded = key.encode("utf-8", "surrogateescape")
    if len(encoded) > wire.MAX_KEY:
        raise ValueError(f"the key is {len(encoded)} bytes long; use at most {wire.MAX_KEY}")
    if "\0" in key or "\r" in key or "\n" in key:
        raise ValueError(f"the key {key!r} contains NUL, CR or LF; remove that character")
    return encoded


def encode_keys(keys: Iterable[str]) -> list[bytes]:
    """Return the keys in the caller's order."""
    return _distinct(_listed(keys))


class Members:
    """The validated keys of a pool in the caller's order, and how many of them to take."""

    def __init__(self, keys: Iterable[str], take: int) -> None:
        listed = _listed(keys)
        count = len(listed)
        if count > wire.MAX_MEMBERS:
            raise ValueError(f"the pool has {count} members; list at most {wire.MAX_MEMBERS}")

        self.keys = _distinct(listed)
        self.take = _integer("take", take, 1, wire.MAX_TAKE)
        if take > count:
            raise ValueError(f"cannot take {take} members of a pool of {count}; list more keys")

        shown = listed if count <= 3 else [listed[0], b"...", listed[-1]]
        self.label = b"{%b}" % b",".join(shown)  # stands for the key in errors and events


def members_of(keys: Iterable[str], take: int, options: LockOptions) -> Members:
    """Return the members of a pool. They are cached, because programs repeat their lists."""
    if options.get("monitor") is not None:
        raise ValueError("monitor cannot watch a pool, whose key varies; lock one key for the job")
    if not isinstance(keys, (str, bytes)):
        keys = tuple(keys)
    try:
        return _known_members(keys, take)
    except TypeError:  # The cache cannot hash a value, or a value is invalid.
        pass
    return Members(keys, take)


_known_members = lru_cache(maxsize=16, typed=True)(Members)


def _listed(keys: Iterable[str]) -> list[bytes]:
    if isinstance(keys, (str, bytes)):
        raise TypeError(f"keys is {keys!r}; write a list, or use lock or acquire for one key")
    encoded = list(map(encode_key, keys))
    if not encoded:
        raise ValueError("the list of keys is empty; pass at least one key")
    return encoded


def _distinct(encoded: list[bytes]) -> list[bytes]:
    for key, following in pairwise(sorted(encoded)):
        if key == following:
            raise ValueError(f"the key {wire.text(key)!r} is listed twice; list it once")
    return encoded
