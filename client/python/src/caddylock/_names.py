"""The name and the host in a client ID."""

import hashlib
import re
import socket
import sys
import unicodedata
from pathlib import Path

_ROOM = 40  # for the name and the host together
_KEPT_END = 6  # Replicas differ only at the end of their names, and a hash stands there.
_ALPHANUMERIC = re.compile("[A-Za-z0-9]")
# The other surrogates stand for the invalid bytes of a variable or a file name.
_UNENCODABLE = re.compile(r"[\ud800-\udc7f\udd00-\udfff]")


def is_name(text: str) -> bool:
    """Report whether text has a letter or a digit, in any script."""
    return bool(_ALPHANUMERIC.search(text)) or any(map(_is_lost_in_id, text))


def name_and_host(name: object) -> tuple[str, str]:
    """Return the first two parts of an ID, for the value of the name option."""
    if name is None:
        name = _program_name()
    elif not isinstance(name, str):
        raise TypeError(f"name is {name!r}; write a str")
    elif not is_name(name):
        raise ValueError(f"name is {name!r}; write one with a letter or digit")
    name, host = _clean(_distinct(name)) or "python", _clean(socket.gethostname().partition(".")[0])
    host = _shorten(host, max(_ROOM // 2, _ROOM - len(name)))
    return _shorten(name, _ROOM - len(host)), host


def _program_name() -> str:
    if not sys.argv or sys.argv[0].startswith("-"):
        return ""
    program = Path(sys.argv[0])
    return program.parent.name if program.stem == "__main__" else program.stem


def _distinct(name: str) -> str:
    """Add a hash to a name that would lose letters, as the clients of all languages do."""
    name = unicodedata.normalize("NFC", name)
    if not any(map(_is_lost_in_id, name)):
        return name
    encoded = _UNENCODABLE.sub("\ufffd", name).encode("utf-8", "surrogateescape")
    stem = name if _ALPHANUMERIC.search(name) else "client"
    return f"{stem}-{hashlib.sha256(encoded).hexdigest()[:_KEPT_END]}"


def _is_lost_in_id(character: str) -> bool:
    """Report whether it is a part of a word, or an undecoded byte, that an ID cannot carry."""
    if character.isascii() or character == "\ufe0f":  # That mark belongs to an emoji.
        return False
    category = unicodedata.category(character)
    return category.startswith(("L", "N", "M", "Cs")) or character == "\ufffd"


def _clean(name: str) -> str:
    return "-".join(re.findall("[A-Za-z0-9._]+", name))


def _shorten(name: str, room: int) -> str:
    return name if len(name) <= room else f"{name[: room - _KEPT_END - 1]}_{name[-_KEPT_END:]}"
