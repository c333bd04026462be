"""TLS settings."""

import logging
import os
import shlex
import ssl
import stat
import sys
from dataclasses import dataclass
from pathlib import Path
from typing import NoReturn


@dataclass(frozen=True, kw_only=True)
class TLS:
    """TLS settings. The client reads the PEM files once, when it is created."""

    ca: str | os.PathLike[str] | None = None
    """A file with the CA certificates to trust instead of the system's."""
    cert: str | os.PathLike[str] | None = None
    """A file with the client certificate."""
    key: str | os.PathLike[str] | None = None
    """A file with its unencrypted private key. Other users must not be able to write it."""
    server_name: str | None = None
    """The name in the server's certificate, if it is not the host of the address."""
    context: ssl.SSLContext | None = None
    """A context of your own, in place of `ca`, `cert` and `key`."""


def load(tls: object) -> tuple[ssl.SSLContext | None, str | None]:
    """Return the context and the server name for the value of the tls option."""
    if tls is None or tls is False:
        return None, None
    if isinstance(tls, ssl.SSLContext):
        return tls, None
    if tls is True:
        tls = TLS()
    if not isinstance(tls, TLS):
        raise TypeError(f"tls is {tls!r}; write True, TLS(ca='ca.pem') or an ssl.SSLContext")
    if tls.context and (tls.ca or tls.cert or tls.key):
        raise ValueError("TLS has both a context and files; load the files into the context")
    return tls.context or _new_context(tls), tls.server_name


def _new_context(tls: TLS) -> ssl.SSLContext:
    # ssl.create_default_context is stricter from Python 3.13 on, and then rejects private CAs
    # that the command line accepts. This context verifies alike in every version.
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.minimum_version = ssl.TLSVersion.TLSv1_2
    context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
    context.hostname_checks_common_name = False
    try:
        if tls.ca:
            context.load_verify_locations(tls.ca)
        else:
            context.load_default_certs()
    except OSError as error:
        raise ValueError(f"cannot read PEM CA certificates from {tls.ca}: {error}") from error
    if tls.cert and tls.key:
        try:
            _check_private(Path(tls.key))
            context.load_cert_chain(tls.cert, tls.key, password=_refuse_password)
        except (OSError, ValueError) as error:
            raise ValueError(
                f"cannot load the client certificate {tls.cert} with the key {tls.key}: {error}"
            ) from error
    elif tls.cert or tls.key:
        raise ValueError("a client certificate needs both cert and key; add the missing one")
    return context


def _refuse_password() -> NoReturn:
    """Keep OpenSSL from prompting on the terminal."""
    raise ValueError("the key is encrypted; decrypt it, or pass an ssl.SSLContext")


def _check_private(path: Path) -> None:
    """Reject a key that other users can change, and warn if they can read it."""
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
        logging.getLogger("caddylock").warning("others can read the key; run chmod 600 %s", word)


def _rights_of_others(info: os.stat_result) -> int:
    private_group = info.st_uid == info.st_gid
    return info.st_mode & (0o007 if private_group else 0o077)
