"""Addresses of servers. Their normal form is host:port or unix/path."""

import ipaddress
import logging
import re
import socket
from collections.abc import Iterable, Iterator

from ._logging import reporting
from ._text import check_no_secret, normalize, unquote

DEFAULT_PORT = "7301"
_ADVICE = f"write host:port, such as lock-a.example.com:{DEFAULT_PORT}"
_PATHS = ("unix/", "unix:/", "/")


def parse(given: str | Iterable[str]) -> list[str]:
    """Return the distinct addresses in one or more lists."""
    distinct: dict[str, str] = {}
    for text in _as_list(given):
        for word in _words(text):
            address = _path(word) if word.startswith(_PATHS) else _tcp(word.strip("\"'"))
            server = address if is_unix(address) else address.lower()
            if server in distinct:
                with reporting():
                    logging.getLogger("caddylock").warning(
                        "ignoring the duplicate address %s", address
                    )
            distinct.setdefault(server, address)
    if not distinct:
        raise ValueError(f"no address given; {_ADVICE}")
    return list(distinct.values())


def _as_list(given: Iterable[object] | None) -> Iterable[object]:
    if isinstance(given, (str, bytes)) or not isinstance(given, Iterable):
        return [given]
    return given


def _words(text: object) -> Iterator[str]:
    if not isinstance(text, str):
        raise TypeError(f"an address must be a str, not {type(text).__name__}; {_ADVICE}")
    check_no_secret("an address", text)
    text = unquote(text)
    if not text.startswith(_PATHS):
        text = normalize(text).replace(";", ",")
    # A comma belongs to a path unless a port or another path follows.
    one_path = text.startswith("unix/") and not re.search(",.*(:|unix/)", text)
    for part in [text] if one_path else text.split(","):
        if not part.strip():
            raise ValueError(f"an address is empty, or missing beside a comma; {_ADVICE}")
        for line in map(str.strip, part.splitlines()):
            yield from [line] if line.startswith(_PATHS) else map(unquote, normalize(line).split())


def _path(word: str) -> str:
    path = re.sub("^unix:/*", "/", word.removeprefix("unix/"))
    if not path.strip("/"):
        raise ValueError(f"the address {word!r} has no path; write unix//run/lock.sock")
    return "unix/" + path


def _tcp(word: str) -> str:
    if "@" in word:  # The message leaves the address out, because it may contain a password.
        raise ValueError(f"an address cannot have a name or a password before an @; {_ADVICE}")
    try:
        found = re.fullmatch(r"(\[[^]]*\]|[^][:]*)(?::([^:]*))?", _without_scheme(word))
        if not found:
            raise ValueError("write host:port, with an IPv6 address in brackets, as [::1]:7301")
        host, port = found.groups()
        if port is None and host.isdigit():
            raise ValueError(f"a port needs its host; write host:{host}")
        _check_host(host.strip("[]"))
        return f"{host}:{_port(DEFAULT_PORT if port is None else port)}"
    except ValueError as error:
        raise ValueError(f"the address {word!r} is invalid: {error}") from None


def _without_scheme(word: str) -> str:
    scheme, found, rest = word.partition("://")
    if not found:
        return word.removeprefix("tcp/")
    scheme, rest = scheme.lower(), rest.removesuffix("/")
    if scheme == "tcp" or (scheme == "http" and re.search(r":\w+$", rest)):
        return rest
    if scheme in ("https", "tls", "ssl"):
        raise ValueError(f"an address does not turn TLS on; write {rest}, and set the TLS option")
    raise ValueError(f"lock servers do not speak {scheme}; write {rest}")


def _check_host(host: str) -> None:
    if as_ip(host):
        return
    if not host:
        raise ValueError(f"there is no host before the port; {_ADVICE}")
    if re.fullmatch(r"\d+\.[\d.]*", host):
        raise ValueError("write four numbers up to 255 for an IPv4 host, such as 10.0.0.1:7301")
    if not re.fullmatch(r"\w([\w.-]{0,251}[\w.])?", host, re.ASCII):
        raise ValueError(f"the host is neither a name nor an IP address; {_ADVICE}")


def _port(text: str) -> int:
    try:
        number = int(text) if text.isdecimal() else socket.getservbyname(text, "tcp")
    except OSError:
        number = 0
    if not 0 < number < 65536:
        raise ValueError(f"the port is not a number from 1 to 65535; {_ADVICE}")
    return number


def as_ip(host: str) -> ipaddress.IPv4Address | ipaddress.IPv6Address | None:
    """Return the IP address that host spells, if it spells one."""
    try:
        return ipaddress.ip_address(host)
    except ValueError:
        return None


def is_unix(address: str) -> bool:
    """Report whether address names a Unix socket."""
    return address.startswith("unix/")


def split(address: str) -> tuple[str, str]:
    """Return the host and the port of a TCP address."""
    host, _, port = address.rpartition(":")
    return host.strip("[]"), port


def is_loopback(host: str) -> bool:
    """Report whether host is an IP address of the loopback."""
    ip = as_ip(host)
    ip = getattr(ip, "ipv4_mapped", None) or ip
    return bool(ip and ip.is_loopback)
