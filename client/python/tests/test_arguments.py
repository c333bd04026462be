"""Bad input is rejected with advice, and pasted input is understood."""

import contextlib
import functools
from datetime import timedelta

import pytest

from caddylock import TLS, Client, _addresses
from caddylock._names import name_and_host
from caddylock._settings import _read_token, from_environment
from caddylock.testing import FakeServer


@pytest.mark.parametrize(
    ("options", "error"),
    [
        ({"lease": 0}, ValueError),
        ({"lease": float("nan")}, ValueError),
        ({"lease": "30"}, TypeError),
        ({"lease": None}, TypeError),
        ({"wait": timedelta(seconds=-1)}, ValueError),
        ({"wait": True}, TypeError),
        ({"limit": 0}, ValueError),
        ({"limit": 2.5}, TypeError),
        ({"limit": 2, "shared": True}, ValueError),
        ({"shared": 5}, TypeError),
        ({"renew": "false"}, TypeError),
        ({"at_least": 2, "at_most": 1}, ValueError),
        ({"timeout": 1}, TypeError),
        ({"cancel": True}, TypeError),
        ({"note": "é" * 256 + "x"}, ValueError),
        ({"note": "a\n"}, ValueError),
        ({"note": "a\rb"}, ValueError),
        ({"note": "\0"}, ValueError),
        ({"note": "\udcff"}, ValueError),
        ({"note": b"a"}, TypeError),
        ({"monitor": 0}, ValueError),
        ({"monitor": timedelta(milliseconds=999)}, ValueError),
        ({"monitor": 2**31 + 1}, ValueError),
        ({"monitor": True}, TypeError),
        ({"key": ""}, ValueError),
        ({"key": "a\nP"}, ValueError),
        ({"key": "é" * 513}, ValueError),
        ({"key": ["a"]}, TypeError),
    ],
)
def test_bad_lock_options(options, error):
    with pytest.raises(error, match=f"{next(iter(options))}.*; "):
        FakeServer().client().lock(**{"key": "k", **options})


@pytest.mark.parametrize("keys", ["ab", [], ["a", "b", "a"]])
def test_bad_lists_of_keys(keys):
    with pytest.raises((ValueError, TypeError), match=r"key.*; "):
        FakeServer().client().lock_all(keys)


@pytest.mark.parametrize(
    ("given", "normal"),
    [
        ("a, B:1;b:1 [::1]", "a:7301|B:1|[::1]:7301"),
        ("'tcp://a:080/'", "a:80"),
        ("a\uff1a1\u00a0", "a:1"),
        ("unix:///run/a b,c:1", "unix//run/a b|c:1"),
        ("unix//run/a,b", "unix//run/a,b"),
    ],
)
def test_addresses(given, normal):
    assert _addresses.parse(given) == normal.split("|")


@pytest.mark.parametrize(
    "given",
    [*"|:1|7301|a:|a:65536|::1|a,|1.2.3|tls://a|unix/|u:secret@a".split("|"), [], None, ("a", 1)],
)
def test_bad_addresses(given):
    with pytest.raises((ValueError, TypeError), match=r"address.*write") as caught:
        Client(given)
    assert "secret" not in str(caught.value)


@pytest.mark.parametrize(
    ("options", "text"),
    [
        ({"name": "---"}, "letter or digit"),
        ({"access_token": "short"}, "24 to 256"),
        ({"tls": "ca.pem"}, "write True"),
        ({"tls": TLS(ca=__file__)}, "PEM CA certificates"),
        ({"tls": TLS(cert=__file__)}, "both cert and key"),
        ({"timeout": 1}, "dial_timeout"),
    ],
)
def test_bad_client_options(options, text):
    with pytest.raises((ValueError, TypeError), match=text):
        FakeServer().client(**options)


@pytest.mark.parametrize(
    ("script", "name"),
    [
        ("/opt/копия.py", "client-21fb9d"),
        ("Zo\udceb.py", "Zo-db0525"),  # the bytes of Latin-1, as the command hashes them
        ("job\ud800.py", "job-9be7a8"),
    ],
)
def test_script_outside_ascii_gets_a_hash(monkeypatch, script, name):
    monkeypatch.setattr("sys.argv", [script])
    assert name_and_host(None)[0] == name


def test_options_override_variables(monkeypatch):
    monkeypatch.setenv("LOCK_NAME", "variable")
    monkeypatch.setenv("LOCK_ACCESS_TOKEN", f"export LOCK_ACCESS_TOKEN='{'t' * 24}'\r\n")
    expected = {"tls": None, "name": "option", "access_token": "t" * 24}
    assert from_environment({"name": "option"}) == (["127.0.0.1:7301"], expected)


@pytest.mark.parametrize("encoding", ["utf-8", "utf-16-le", "utf-16-be"])
def test_token_file_with_byte_order_mark(tmp_path, encoding):
    path = tmp_path / "token"
    path.touch(0o600)
    path.write_bytes(f"\ufeff# nightly\r\n{'t' * 24}\r\n".encode(encoding))
    assert _read_token(path) == "t" * 24


def generator():
    yield


async def async_generator():
    yield


async def coroutine():
    pass


@pytest.mark.parametrize(
    "target", [generator, async_generator, functools.partial(generator), dict, property()]
)
def test_decorators_reject_unsuitable_targets(target):
    for locks in (FakeServer().client(), FakeServer().aio_client()):
        with pytest.raises(TypeError, match=r"generator|above a def"):
            locks.lock("k")(target)


def test_decorators_point_to_the_other_client():
    with pytest.raises(TypeError, match=r"caddylock\.aio\.Client"):
        FakeServer().client().lock("k")(coroutine)
    with pytest.raises(TypeError, match=r"caddylock\.Client"):
        FakeServer().aio_client().lock("k")(lambda: None)


@pytest.mark.parametrize(
    "hidden",
    [
        generator,
        async_generator,
        coroutine,
        contextlib.contextmanager(generator),
        contextlib.asynccontextmanager(async_generator),
    ],
)
def test_a_wrapper_cannot_hide_a_deferred_body(hidden):
    with pytest.raises(TypeError, match="after the release"):
        FakeServer().client().lock("k")(lambda: hidden())()
