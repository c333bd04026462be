"""Python's own ways to set up TLS and to resolve names."""

import socket
import ssl
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

import pytest

from caddylock import TLS, Client, Refused, Unavailable
from caddylock._io.channel import Channel
from caddylock._settings import Settings
from lockserver import lockserver
from support import until


def test_tls_from_files_and_from_a_strict_context(tmp_path):
    ca, cert, key = (tmp_path / name for name in ("ca.pem", "client.pem", "client.key"))
    with lockserver("-tls", tmp_path, "-client-auth") as address:
        context = ssl.create_default_context(cafile=ca)
        context.verify_flags |= ssl.VERIFY_X509_STRICT
        context.load_cert_chain(cert, key)
        for tls in (TLS(ca=ca, cert=cert, key=key), context):
            with Client(address, tls=tls) as locks:
                assert locks.acquire("k").held
        for tls in (True, TLS(context=context, server_name="wrong.test")):
            with Client(address, tls=tls, unavailable_after=0) as locks:
                with pytest.raises(Unavailable, match="certificate verify failed"):
                    locks.acquire("k")


def test_an_expired_client_certificate_is_named():
    with socket.create_server(("127.0.0.1", 0)) as listener, ThreadPoolExecutor() as pool:
        address = f"127.0.0.1:{listener.getsockname()[1]}"
        with Client(address, tls=True, unavailable_after=0) as locks:
            attempt = pool.submit(locks.acquire, "k")
            with listener.accept()[0] as first, listener.accept()[0] as second:
                for peer in (first, second):
                    peer.sendall(bytes([21, 3, 3, 0, 2, 2, 45]))  # the alert certificate_expired
                with pytest.raises(Unavailable, match="the client certificate has expired"):
                    attempt.result()


def test_an_alert_is_named_although_the_hello_cannot_be_written(tmp_path, monkeypatch):
    flush = Channel.flush

    def flush_after_the_reset(channel):
        if channel._connection.out:
            with suppress(OSError):
                until(lambda: not channel._socket.send(b"P\n"))
        flush(channel)

    monkeypatch.setattr(Channel, "flush", flush_after_the_reset)
    with lockserver("-tls", tmp_path, "-client-auth") as address:
        with Client(address, tls=TLS(ca=tmp_path / "ca.pem"), unavailable_after=0) as locks:
            with pytest.raises(Unavailable, match="alert certificate required"):
                locks.acquire("k")


def test_a_token_file_is_read_again_and_a_bad_one_is_reported_once(tmp_path, monkeypatch, caplog):
    file = tmp_path / "token"
    file.touch(0o600)
    file.write_text("a" * 24 + "\n")
    monkeypatch.chdir(tmp_path)
    token = Settings("localhost", {"access_token_file": "token"}).access_token
    monkeypatch.chdir("/")
    file.write_text("b" * 24)
    assert token.current() == "b" * 24
    file.unlink()
    assert token.current() == token.current() == "b" * 24
    assert caplog.text.count("last good") == 1


def test_a_token_in_place_of_its_path_is_not_printed():
    with pytest.raises(ValueError, match="not the token itself") as caught:
        Client("localhost", access_token_file="hunter2-" * 4)
    assert "hunter2" not in str(caught.value)


def test_every_ip_address_of_a_host_is_tried(address, monkeypatch):
    with socket.socket() as deaf:
        deaf.bind(("127.0.0.1", 0))
        targets = [deaf.getsockname(), ("127.0.0.1", int(address.split(":")[1]))]
        found = [(socket.AF_INET, 0, 0, "", target) for target in targets]
        monkeypatch.setattr(socket, "getaddrinfo", lambda *_, **__: found)
        with Client("lock.test") as locks:
            assert locks.acquire("k").held


def test_an_unknown_host_is_named(monkeypatch):
    def fail(*_, **__):
        raise socket.gaierror("unknown")

    monkeypatch.setattr(socket, "getaddrinfo", fail)
    with Client("lock.test", unavailable_after=0) as locks:
        with pytest.raises(Unavailable, match=r"lock\.test:7301: cannot resolve"):
            locks.query("k")


def test_an_access_token_without_tls_goes_only_to_names_of_the_loopback(address, monkeypatch):
    ips = {"here.test": ["0.0.0.0", "127.0.0.1"], "elsewhere.test": ["0.0.0.0"]}

    def resolve(host, port, **_):
        return [(socket.AF_INET, socket.SOCK_STREAM, 0, "", (ip, int(port))) for ip in ips[host]]

    monkeypatch.setattr(socket, "getaddrinfo", resolve)
    here, elsewhere = (address.replace("127.0.0.1", host) for host in ips)
    with Client(here, access_token="s" * 32) as locks:
        assert locks.holder("k") is None
    with Client(elsewhere, access_token="s" * 32) as locks:
        with pytest.raises(Refused, match=r"unencrypted.*tls=False"):
            locks.holder("k")
