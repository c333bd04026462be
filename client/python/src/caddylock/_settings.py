"""The settings of a client, from arguments and environment variables."""

import base64
import copy
import hashlib
import os
import re
import ssl
import time
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Literal, TypedDict

from . import _addresses, _clock, _tls
from ._arguments import Duration, seconds
from ._files import Reloaded, absolute, check_private
from ._hook import Event, check_hook
from ._names import is_name, name_and_host
from ._text import check_no_secret, decode, token_of, value_of
from ._tls import TLS

_MAX_TOKEN_FILE = 1 << 16


class ClientOptions(TypedDict, total=False):
    """The keyword arguments of `Client` and `Client.from_env`. All times default to 5 seconds."""

    name: str | None
    """Names the client for operators and other clients. The default is the program's name.

    Letters outside ASCII give way to six digits of the name's hash.
    """
    tls: bool | TLS | ssl.SSLContext | None
    """Turns TLS on or off. True trusts the system's CAs. An `SSLContext` is never read again."""
    access_token: str | None
    """Authenticates the client for the server's access rules.

    Without TLS it goes only to the loopback or a Unix socket, unless `tls` is False.
    """
    access_token_file: str | os.PathLike[str] | None
    """A file with that token. The client reads it for each new connection."""
    hook: Callable[[Event], object] | None
    """Receives events for metrics and traces. It must return quickly, and not call the client.

    It runs with the context variables of the acquire, and its exceptions are only logged.
    """
    unavailable_after: Duration
    """How long a call looks for a usable server."""
    dial_timeout: Duration
    """Limits the dial, the TLS handshake and the first reply together.

    A slow lookup of the host's name adds 3 seconds to the default.
    """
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
        self.name, self.host = name_and_host(options.get("name"))
        self.full_name = f"{self.name}@{self.host}".removesuffix("@")
        self.tls, self.server_name = _tls.load(options.get("tls"))
        self.access_token = _token_source(options)
        self.has_access_token = bool(self.access_token.current())
        self.token_withheld = False  # It has no token, because "caddylock run" has kept that back.
        # A user who has neither turned TLS on nor off may have forgotten it.
        self.only_loopback = self.has_access_token and options.get("tls") is None
        self.unavailable_after = seconds(
            "unavailable_after", options.get("unavailable_after", 5), zero="0"
        )
        self.dial_timeout = seconds("dial_timeout", options.get("dial_timeout", 5))
        # A slow lookup extends only the defaults.
        self.unavailable_after_set = "unavailable_after" in options
        self.dial_timeout_set = "dial_timeout" in options
        self.ping_interval = seconds("ping_interval", options.get("ping_interval", 5))
        self.ping_timeout = seconds("ping_timeout", options.get("ping_timeout", 5))
        self.hook = check_hook(options.get("hook"))
        self.warned_of_reentry = False  # All cores of a client share this.
        for address in self.addresses:
            self._check_transport(address)

    def _check_transport(self, address: str) -> None:
        needs_name = _addresses.is_unix(address) and self.tls and self.tls.current().check_hostname
        if needs_name and not self.server_name:
            raise ValueError(
                f"TLS on {address} needs a server name; "
                "set TLS(server_name=...) or LOCK_TLS_SERVER_NAME"
            )

    def for_fake(self, address: str) -> "Settings":
        """Return a copy with the address of a fake server, and without TLS or a token."""
        settings = copy.copy(self)
        settings.addresses = [address]
        settings.tls = None
        settings.access_token = _token_source({})
        settings.has_access_token = settings.only_loopback = settings.token_withheld = False
        return settings

    def new_id(self) -> str:
        """Return a fresh client ID. Copies of a process may get the same random bytes."""
        moment = f"{time.time_ns()} {time.monotonic_ns()} {_clock.lease_clock()()} {os.getpid()}"
        digest = hashlib.sha256(os.urandom(16) + moment.encode()).digest()[:16]
        return f"{self.name}.{self.host}.{base64.urlsafe_b64encode(digest).decode().rstrip('=')}"


def _token_source(options: ClientOptions) -> Reloaded[str]:
    token = _access_token("access_token", options.get("access_token"))
    path = absolute("access_token_file", options.get("access_token_file"))
    if not path:
        return Reloaded(lambda: token)
    if token:
        raise ValueError("access_token and access_token_file are both set; pass one of them")
    return Reloaded(lambda: _read_token(path), [path])


def _read_token(path: Path) -> str:
    try:
        check_private(path)
        with path.open("rb") as file:
            content = file.read(_MAX_TOKEN_FILE)
    except (OSError, ValueError) as error:
        reason = getattr(error, "strerror", error)
        if re.search(r"[\w+=-]{24,}$", path.name) and not os.path.lexists(path):
            # The message leaves the name out, because it may be the token.
            raise ValueError(
                f"cannot read the access token file: {reason}; write a path, not the token itself"
            ) from None
        raise ValueError(f"cannot read the access token file {path}: {reason}") from None
    return _access_token(f"the content of {path}", decode(content))


def _access_token(source: str, token: object) -> str:
    if token is None:
        return ""
    if not isinstance(token, str):
        raise TypeError(f"{source} is of type {type(token).__name__}; write a str")
    token = token_of("LOCK_ACCESS_TOKEN", token)
    if not re.fullmatch("[!-~]{24,256}", token):
        odd = next((f", because it has U+{ord(c):04X}" for c in token if not c.isascii()), "")
        raise ValueError(
            f"{source} is not an access token{odd}; write 24 to 256 visible characters, "
            "as 'caddylock access-token' prints them, and put # before other text"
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
    if is_name(name := _variable("LOCK_NAME")):
        options["name"] = name
    if not overrides.keys() & {"access_token", "access_token_file"}:
        options |= _token_from_environment()
    merged = options | overrides
    if merged["tls"] is None and options["tls"] is False:
        merged["tls"] = False
    return addresses, merged


def _token_from_environment() -> ClientOptions:
    token, file = os.environ.get("LOCK_ACCESS_TOKEN"), _variable("LOCK_ACCESS_TOKEN_FILE")
    if token and file:
        raise ValueError("LOCK_ACCESS_TOKEN and LOCK_ACCESS_TOKEN_FILE are both set; unset one")
    if token:
        return {"access_token": _access_token("LOCK_ACCESS_TOKEN", token)}
    return {"access_token_file": file} if file else {}


def _variable(name: str) -> str:
    value = value_of(name, os.environ.get(name, ""))
    check_no_secret(name, value)
    return value


def _tls_from_environment() -> TLS | Literal[False] | None:
    ca, cert, key, name = (_variable(f"LOCK_TLS_{x}") for x in ("CA", "CERT", "KEY", "SERVER_NAME"))
    data = _variable("LOCK_TLS_CA_DATA")
    switch = _variable("LOCK_TLS").lower()
    if switch in ("false", "f", "0", "no", "off"):
        return False
    if not any((switch, ca, data, cert, key, name)):
        return None
    if switch not in ("", "true", "t", "1", "yes", "on"):
        raise ValueError(f"LOCK_TLS is {switch!r}; write true or false")
    if bool(cert) != bool(key):
        raise ValueError("LOCK_TLS_CERT and LOCK_TLS_KEY must be used together; set both")
    return TLS(ca=ca, ca_data=data, cert=cert, key=key, server_name=name)
