"""The settings of a client, from arguments and environment variables."""

import logging
import os
import re
import secrets
import socket
import ssl
import sys
from collections.abc import Iterable
from pathlib import Path
from typing import TypedDict

from . import _addresses, _tls
from ._arguments import Duration, seconds
from ._text import value_of
from ._tls import TLS

_NAME_ROOM = 40  # for the name and the host in a client ID
_KEPT_END = 6  # Replicas differ only at the end of their names.
_USABLE_NAME = re.compile("[A-Za-z0-9]")


class ClientOptions(TypedDict, total=False):
    """The keyword arguments of `Client` and `Client.from_env`. All times default to 5 seconds."""

    name: str | None
    """Names the client for operators and other clients. The default is the program's name."""
    tls: bool | TLS | ssl.SSLContext | None
    """Turns TLS on. True trusts the system's CAs."""
    access_token: str | None
    """Authenticates the client for the server's access rules. Use it with TLS."""
    unavailable_after: Duration
    """How long a call looks for a usable server."""
    dial_timeout: Duration
    """Limits the dial, the TLS handshake and the first reply together."""
    ping_interval: Duration
    """The time between pings. Keep it well below the server's client_timeout."""
    ping_timeout: Duration
    """How long a connection may be silent after a ping."""


class Settings:
    """Validated addresses and `ClientOptions`."""

    def __init__(self, addresses: str | Iterable[str], options: ClientOptions) -> None:
        if unknown := options.keys() - ClientOptions.__optional_keys__:
            known = ", ".join(ClientOptions.__annotations__)
            raise TypeError(f"unknown client option {min(unknown)!r}; use one of {known}")
        self.addresses = _addresses.parse(addresses)
        self.name, self.host = _name_and_host(options.get("name"))
        self.full_name = f"{self.name}@{self.host}".removesuffix("@")
        self.tls, self.server_name = _tls.load(options.get("tls"))
        self.access_token = _access_token("access_token", options.get("access_token"))
        self.unavailable_after = seconds(
            "unavailable_after", options.get("unavailable_after", 5), zero="0"
        )
        self.dial_timeout = seconds("dial_timeout", options.get("dial_timeout", 5))
        self.ping_interval = seconds("ping_interval", options.get("ping_interval", 5))
        self.ping_timeout = seconds("ping_timeout", options.get("ping_timeout", 5))
        for address in self.addresses:
            self._check_transport(address)

    def _check_transport(self, address: str) -> None:
        if _addresses.is_unix(address):
            if self.tls and self.tls.check_hostname and not self.server_name:
                raise ValueError(
                    f"TLS on {address} needs a server name; "
                    "set TLS(server_name=...) or LOCK_TLS_SERVER_NAME"
                )
        elif self.access_token and not self.tls and _addresses.is_elsewhere(address):
            logging.getLogger("caddylock").warning(
                "sending the access token in cleartext to %s: use TLS", address
            )

    def new_id(self) -> str:
        """Return a client ID with 128 fresh random bits."""
        return f"{self.name}.{self.host}.{secrets.token_urlsafe(16)}"


def _name_and_host(name: object) -> tuple[str, str]:
    if name is None:
        name = _program_name()
    elif not isinstance(name, str):
        raise TypeError(f"name is {name!r}; write a str")
    elif not _USABLE_NAME.search(name):
        raise ValueError(f"name is {name!r}; write one with an ASCII letter or digit")
    name, host = _clean(name) or "python", _clean(socket.gethostname().partition(".")[0])
    host = _shorten(host, max(_NAME_ROOM // 2, _NAME_ROOM - len(name)))
    return _shorten(name, _NAME_ROOM - len(host)), host


def _program_name() -> str:
    if not sys.argv or sys.argv[0].startswith("-"):
        return ""
    program = Path(sys.argv[0])
    return program.parent.name if program.stem == "__main__" else program.stem


def _clean(name: str) -> str:
    return "-".join(re.findall("[A-Za-z0-9._]+", name))


def _shorten(name: str, room: int) -> str:
    return name if len(name) <= room else f"{name[: room - _KEPT_END - 1]}_{name[-_KEPT_END:]}"


def _access_token(source: str, token: object) -> str:
    if token is None:
        return ""
    if not isinstance(token, str):
        raise TypeError(f"{source} is of type {type(token).__name__}; write a str")
    token = value_of("LOCK_ACCESS_TOKEN", token)
    if not re.fullmatch("[!-~]{24,256}", token):
        raise ValueError(
            f"{source} is not an access token; write 24 to 256 visible characters, "
            "as 'caddy lock access-token' prints them"
        )
    return token


def from_environment(overrides: ClientOptions) -> tuple[list[str], ClientOptions]:
    """Return the arguments for a client from the LOCK_* variables."""
    try:
        addresses = _addresses.parse(os.environ.get("LOCK_ADDR") or "127.0.0.1")
    except ValueError as error:
        raise ValueError(f"LOCK_ADDR: {error}") from None
    options: ClientOptions = {"tls": _tls_from_environment()}
    # Scripts use LOCK_NAME for their own purposes, so an unusable name is not an error.
    if _USABLE_NAME.search(name := _variable("LOCK_NAME")):
        options["name"] = name
    if token := os.environ.get("LOCK_ACCESS_TOKEN"):
        options["access_token"] = _access_token("LOCK_ACCESS_TOKEN", token)
    return addresses, options | overrides


def _variable(name: str) -> str:
    return value_of(name, os.environ.get(name, ""))


def _tls_from_environment() -> TLS | None:
    ca, cert, key, name = (_variable(f"LOCK_TLS_{x}") for x in ("CA", "CERT", "KEY", "SERVER_NAME"))
    switch = _variable("LOCK_TLS").lower()
    if switch in ("false", "f", "0", "no", "off") or not any((switch, ca, cert, key, name)):
        return None
    if switch not in ("", "true", "t", "1", "yes", "on"):
        raise ValueError(f"LOCK_TLS is {switch!r}; write true or false")
    if bool(cert) != bool(key):
        raise ValueError("LOCK_TLS_CERT and LOCK_TLS_KEY must be used together; set both")
    return TLS(ca=ca, cert=cert, key=key, server_name=name)
