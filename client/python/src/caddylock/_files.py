"""Credentials in files, which may be renewed while the client runs."""

import logging
import os
import shlex
import stat
import sys
from collections.abc import Callable, Iterable
from contextlib import suppress
from pathlib import Path
from typing import Generic, TypeVar

from ._logging import reporting

_T = TypeVar("_T")

_log = logging.getLogger("caddylock")


class Reloaded(Generic[_T]):
    """A value that `load` makes from files. `load` raises ValueError if they are unusable."""

    def __init__(self, load: Callable[[], _T], paths: Iterable[Path | None] = ()) -> None:
        self._load = load
        self._paths = [path for path in paths if path]
        self._contents = self._read()
        self._value = load()
        self._warned = False

    def _read(self) -> list[bytes | None]:
        return [_content(path) for path in self._paths]

    def current(self) -> _T:
        """Return the value for the files as they are now, or else the last good one.

        The manual's allowance for blockbuster names this method and its file.
        """
        contents = self._read()
        try:
            if contents != self._contents:
                self._value, self._contents = self._load(), contents
            self._warned = False
        except ValueError as error:
            if not self._warned:
                with reporting():
                    _log.warning("using the last good credentials: %s", error)
            self._warned = True
        return self._value


def _content(path: Path) -> bytes | None:
    with suppress(OSError, ValueError):
        if path.is_file():  # A pipe can be read only once.
            return path.read_bytes()
    return None


def absolute(name: str, path: object) -> Path | None:
    """Return the path in an option, in a form that survives a change of the working directory."""
    if not path:
        return None
    if not isinstance(path, (str, bytes, os.PathLike)):
        raise TypeError(f"{name} is of type {type(path).__name__}; write the path of a file")
    return Path(os.fsdecode(path)).absolute()  # pyright: ignore[reportUnknownArgumentType]


def check_private(path: Path) -> None:
    """Reject a secret that other users can change, and warn if they can read it."""
    if sys.platform == "win32":
        return
    info, word = path.stat(), shlex.quote(str(path))
    if not stat.S_ISREG(info.st_mode) or os.statvfs(path).f_flag & os.ST_RDONLY:
        return
    if _rights_of_others(info) & 0o222:
        raise ValueError(f"others can write it; run chmod go-w {word}")
    for directory in (path.absolute().parent, path.resolve().parent):
        parent = directory.stat()
        if _rights_of_others(parent) & 0o222 and not parent.st_mode & stat.S_ISVTX:
            raise ValueError(f"others can replace it; run chmod go-w {shlex.quote(str(directory))}")
    readers = 0o044 if info.st_uid == os.geteuid() else 0o004
    # Kubernetes mounts secrets as links to readable files, in containers without other users.
    if _rights_of_others(info) & readers and not path.is_symlink():
        with reporting():
            _log.warning("others can read a secret; run chmod 600 %s", word)


def _rights_of_others(info: os.stat_result) -> int:
    private_group = info.st_uid == info.st_gid
    return info.st_mode & (0o007 if private_group else 0o077)
