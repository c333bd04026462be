"""The fields and replies of the lock protocol."""

import math
import re
from functools import lru_cache
from urllib.parse import unquote

MAX_LINE = 4096
MAX_KEY = 1024
MAX_NOTE = 512
MAX_LIMIT = 1_000_000
MAX_MEMBERS = 256
MAX_TAKE = 128
MIN_TIME = 0.001
MAX_TIME = float(2**31)
# A wait of ten years tells the server that a waiter is a candidate, and is not stuck.
CANDIDATE_WAIT = 3650 * 24 * 3600

_INTEGER = rb"(\d{1,20})"
_TIME = rb"(\d+(?:\.\d{1,3})?)"
_WORD = rb"([!-~]+)"
_KEY = rb"(.*)"
_HEAD = rb".(?:#(\d{1,20}))?(?:\+[!-~]+)?"  # the kind, the tag, and facts
_ESCAPED_IN_NOTE = re.compile(rb"[%+]|[^!-~]")


def _line(*fields: bytes) -> re.Pattern[bytes]:
    return re.compile(b" ".join((_HEAD, *fields)))


_REPLIES = {
    **dict.fromkeys((b"A", b"R", b"K", b"C"), _line(_INTEGER, _KEY)),
    **dict.fromkeys((b"T", b"O", b"F"), _line(_KEY)),
    b"G": _line(rb"(\d{1,3}:\d{1,20}(?: \d{1,3}:\d{1,20})*)()"),
    b"Q": _line(_INTEGER, _TIME, _INTEGER, _KEY),
    b"W": _line(_INTEGER, _INTEGER, _TIME, _WORD, _KEY),
    b"B": _line(_INTEGER, _INTEGER, _INTEGER, rb"(.*)()"),
    b"E": _line(rb"([A-Z])", _WORD, _KEY),
    b"M": _line(rb"([^ ]+)", rb"([A-Z])", _KEY),
    b"H": _line(rb"lock/1", rb"(active|standby)", rb"([^ ]+)", _INTEGER + b"()"),
    b"X": _line(_INTEGER + b"()"),
    b"P": re.compile(_HEAD + b"()"),
}

SUCCESS = re.compile(rb"[AGR]#" + _INTEGER + b" ")  # begins a grant or a confirmed release
NOTICE = re.compile(rb"M ([^ ]+) " + _INTEGER)
BAD_CREDENTIALS = ("denied", "cert-revoked")


class ProtocolError(Exception):
    """The connection cannot be used any further."""


class HandshakeError(ProtocolError):
    """TLS failed, the answer was not a lock server's, or an exception ended the dial.

    That points to a wrong setting, which a longer wait does not mend.
    """


class Reply:
    """A parsed reply. `fields` lie between the tag and the key. `tag` is 0 if there is none."""

    __slots__ = ("_line", "code", "fields", "key", "kind", "retryable", "tag")

    def __init__(self, line: bytes) -> None:
        self._line = line
        self.kind = kind = line[:1]
        found = _REPLIES[kind].fullmatch(line) if kind in _REPLIES else None
        if found is None or len(line) >= MAX_LINE:
            raise ProtocolError(f"unexpected line from the server: {line[:200]!r}")
        groups = found.groups()
        self.tag = int(groups[0] or 0)
        self.fields: tuple[bytes, ...] = groups[1:-1]
        self.key: bytes = groups[-1]
        self.code = self.fields[1].decode() if kind == b"E" else ""
        # The server did not execute the request, but another server or a later attempt may.
        self.retryable = kind == b"M" or self.code == "not-ready"

    def op(self) -> bytes:
        """Return the letter of a refused or redirected request, and else the reply's own."""
        if self.kind in (b"E", b"M"):
            return self.fields[0 if self.code else 1]
        return self.kind

    def note(self) -> str:
        """Return the note among the facts, or ""."""
        return unquote(facts(self._line).get(b"note", b""))

    def rank(self) -> int | None:
        """Return the rank among the facts, or None."""
        rank = facts(self._line).get(b"rank", b"")
        return int(rank) if re.fullmatch(_INTEGER, rank) else None

    def doubt(self) -> float:
        """Return how much longer the server grants nothing because it may have lost locks, or 0."""
        left = facts(self._line).get(b"doubt", b"")
        return float(left) if re.fullmatch(_TIME, left) else 0

    def reason(self) -> str:
        """Return the code of a refusal, and what its facts add."""
        left = self.doubt()
        if not left:
            return self.code
        return (
            "the server may have lost locks, and grants nothing for another "
            f"{math.ceil(left)}s, until they have expired; "
            f"'caddylock recover' on it ends the wait ({self.code})"
        )

    def grants(self) -> dict[int, int]:
        """Return the tokens in the grant of a pool, by the indexes of their members."""
        pairs = (pair.split(b":") for pair in self.fields[0].split())
        return {int(index): int(token) for index, token in pairs}

    def answers(self, kind: bytes, key: bytes) -> bool:
        """Report whether this fits a request whose success has the given kind and key."""
        if self.kind == kind or (self.kind in (b"T", b"O") and kind == b"A"):
            return self.key == key
        if self.kind not in (b"E", b"M"):
            return False
        op = self.op()
        own_key = self.key.partition(b" ")[2] if op == b"C" else self.key
        return op == (b"K" if kind == b"W" else kind) and own_key == key


def facts(line: bytes) -> dict[bytes, bytes]:
    """Return the values of the facts in a request or a reply, by their names."""
    head = line.partition(b" ")[0]
    parts = (fact.partition(b"=") for fact in head.split(b"+")[1:])
    return {name: value for name, _, value in parts}


def note(content: bytes) -> bytes:
    """Format the fact that carries a note."""
    return b"+note=" + _ESCAPED_IN_NOTE.sub(lambda found: b"%%%02X" % ord(found[0]), content)


@lru_cache(maxsize=64)
def time(seconds: float) -> bytes:
    """Format a time, rounded up to a positive number of milliseconds."""
    milliseconds = max(1, math.ceil(round(seconds * 1000, 3)))
    return (b"%d.%03d" % divmod(milliseconds, 1000)).rstrip(b"0").rstrip(b".")


def wait(seconds: float) -> bytes:
    """Format the wait of an acquire."""
    if seconds == math.inf:
        return b"0"
    return time(min(seconds, MAX_TIME)) if seconds > 0 else b"try"


def limit(holders: float) -> bytes:
    """Format the suffix of the lease of an acquire."""
    if holders == math.inf:
        return b"/*"
    return b"/%d" % holders if holders > 1 else b""


def members(keys: list[bytes], holders: float) -> bytes:
    """Format the lines that list the members of a pool."""
    head = b"L %b " % (limit(holders)[1:] or b"1")
    return head + (b"\n" + head).join(keys) + b"\n"


def terms(lease: float, holders: float, patience: float) -> bytes:
    """Format the lease, the limit and the wait of an acquire."""
    return b"%b%b %b" % (time(lease), limit(holders), wait(patience))


def text(field: bytes) -> str:
    """Decode a key or an address without loss."""
    return field.decode("utf-8", "surrogateescape")
