"""TLS settings."""

import base64
import os
import ssl
from dataclasses import dataclass
from pathlib import Path
from typing import NoReturn

from ._files import Reloaded, absolute, check_private


@dataclass(frozen=True, kw_only=True)
class TLS:
    """TLS settings. The client reads the PEM files for each new connection.

    It verifies the server's chain and name alike in every version of Python. For the stricter
    format checks of Python 3.13 and newer, pass a context from `ssl.create_default_context()`.
    """

    ca: str | os.PathLike[str] | None = None
    """A file with the CA certificates to trust instead of the system's."""
    ca_data: str | None = None
    """Such a file in base64. It applies unless `ca` exists when the client is created."""
    cert: str | os.PathLike[str] | None = None
    """A file with the client certificate."""
    key: str | os.PathLike[str] | None = None
    """A file with its unencrypted private key. Other users must not be able to write it."""
    server_name: str | None = None
    """The name in the server's certificate, if it is not the host of the address."""
    context: ssl.SSLContext | None = None
    """A context of your own, in place of `ca`, `cert` and `key`."""


def load(tls: object) -> tuple[Reloaded[ssl.SSLContext] | None, str | None]:
    """Return the context and the server name for the value of the tls option."""
    if tls is None or tls is False:
        return None, None
    if isinstance(tls, ssl.SSLContext):
        tls = TLS(context=tls)
    if tls is True:
        tls = TLS()
    if not isinstance(tls, TLS):
        raise TypeError(f"tls is {tls!r}; write True, TLS(ca='ca.pem') or an ssl.SSLContext")
    if tls.context and (tls.ca or tls.ca_data or tls.cert or tls.key):
        raise ValueError("TLS has both a context and files; load the files into the context")
    if context := tls.context:
        return Reloaded(lambda: context), tls.server_name
    ca, ca_data = absolute("ca", tls.ca), tls.ca_data
    # Path.exists raises for a path into a folder that this user cannot enter.
    if ca and ca_data and not os.access(ca, os.F_OK):
        ca = None
    files = ca, absolute("cert", tls.cert), absolute("key", tls.key)
    return Reloaded(lambda: _new_context(*files, ca_data), files), tls.server_name


def _new_context(
    ca: Path | None, cert: Path | None, key: Path | None, ca_data: str | None
) -> ssl.SSLContext:
    # ssl.create_default_context is stricter from Python 3.13 on, and then rejects private CAs
    # that the command line accepts. This context verifies alike in every version.
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.minimum_version = ssl.TLSVersion.TLSv1_2
    context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
    context.hostname_checks_common_name = False
    try:
        if ca:
            context.load_verify_locations(ca)
        elif ca_data:
            _trust_data(context, ca_data)
        else:
            context.load_default_certs()
    except OSError as error:
        raise ValueError(f"cannot read PEM CA certificates from {ca}: {error}") from error
    if cert and key:
        try:
            check_private(key)
            context.load_cert_chain(cert, key, password=_refuse_password)
        except (OSError, ValueError) as error:
            raise ValueError(
                f"cannot load the client certificate {cert} with the key {key}: {error}"
            ) from error
    elif cert or key:
        raise ValueError("a client certificate needs both cert and key; add the missing one")
    return context


def _trust_data(context: ssl.SSLContext, ca_data: str) -> None:
    try:
        # The module ssl takes only ASCII, and a PEM file may have other text in its comments.
        context.load_verify_locations(cadata=base64.b64decode(ca_data).decode("ascii", "ignore"))
    except (OSError, ValueError) as error:
        raise ValueError(
            "the CA data is not a PEM file in base64; "
            "copy the whole value of LOCK_TLS_CA_DATA from client.env"
        ) from error


def _refuse_password() -> NoReturn:
    """Keep OpenSSL from prompting on the terminal."""
    raise ValueError("the key is encrypted; decrypt it, or pass an ssl.SSLContext")
