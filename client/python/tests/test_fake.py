"""The controls of the fake server."""

import asyncio
import os
import socket
from unittest.mock import Mock

import pytest

from caddylock import Client, LockLost, LockTimeout, Refused, Unavailable, aio
from caddylock.testing import FakeServer
from support import LONG, PATIENCE, run_program


@pytest.mark.parametrize("options", [{"lease": 60, "renew": False}, {"at_most": 60}])
def test_a_lock_ends_exactly_on_time(options):
    server = FakeServer()
    lock = server.client().acquire("k", **options)
    server.advance(59)
    assert lock.lease_left == 1
    server.advance(1)
    assert lock.lost.is_set()
    assert not server.client().holder("k")


async def test_a_wait_ends_on_the_fake_clock():
    server = FakeServer()
    server.client().acquire("k")
    waiter = asyncio.create_task(server.aio_client().acquire("k", wait=7200))
    await asyncio.sleep(0)
    server.advance(7200)
    with pytest.raises(LockTimeout, match=r"within 7200 s: held by .* for 2 h"):
        await waiter


async def test_a_request_rescans_only_the_first_waiter_of_a_pool(monkeypatch):
    server = FakeServer()
    holder, locks = server.client(), server.aio_client()
    holder.acquire_some(["a", "b"], 2)
    waiters = [asyncio.create_task(locks.acquire_any(["a", "b"])) for _ in range(50)]
    await asyncio.sleep(0)
    pools = server._table._pools
    assert len(pools.queue) == len(waiters)

    monkeypatch.setattr(pools, "_choose", choose := Mock(wraps=pools._choose))
    holder.query("a")
    assert choose.call_count == 1
    for waiter in waiters:
        waiter.cancel()
    await asyncio.wait(waiters)


def test_a_short_outage_fails_calls_but_keeps_locks():
    server = FakeServer()
    with server.client() as locks, locks.lock("k"):
        with server.outage(), pytest.raises(Unavailable, match="fake server is down"):
            locks.acquire("other")
        assert locks.holder("k").age >= 5


def test_lose_needs_a_holder():
    server = FakeServer()
    with pytest.raises(ValueError, match="not held"):
        server.lose("k")
    with pytest.raises(LockLost), server.client().lock("k"):
        server.lose("k")


def test_another_process_shares_the_locks_of_a_listening_fake_in_real_time():
    program = """
        from caddylock import Client
        locks = Client.from_env(name="worker")
        print(locks.try_acquire("busy", wait=0.05))
        locks.acquire("k", lease=600).detach()
    """
    with FakeServer() as server, server.client() as locks, locks.lock("busy"):
        assert run_program(server.listen(), program) == "None\n"
        assert locks.holder("k").name.startswith("worker@")


def test_the_controls_of_the_fake_reach_the_clients_of_its_port():
    with FakeServer() as server, Client(server.listen()) as locks:
        with pytest.raises(LockLost), locks.lock("k"):
            server.lose("k")
        with server.outage(), Client(server.listen(), unavailable_after=0.01) as hasty:
            with pytest.raises(Unavailable):
                hasty.query("k")
        assert locks.try_acquire("k")
        with pytest.raises(ValueError, match="already listens"):
            server.listen(1)


def test_the_port_answers_untagged_requests_and_rejects_malformed_ones():
    with FakeServer() as server:
        with socket.create_connection(server.listen().split(":"), PATIENCE) as peer:
            peer.sendall(b"A 30 try k\r\nA 30 try k\nK 0 ready -\nplease\n")
            with peer.makefile() as replies:
                assert [line.split()[0] for line in replies] == ["A", "T", "P", "E"]


async def test_an_installed_fake_controls_an_asyncio_client_from_the_environment() -> None:
    with FakeServer().install() as server:
        async with aio.Client.from_env(unavailable_after=600) as locks:
            lock = await locks.acquire("k")
            server.advance(3600)
            assert not await locks.try_acquire("k", wait=0.01)
            server.lose("k")
            assert not lock.held
            with server.outage(), pytest.raises(Unavailable, match="fake server is down"):
                await locks.acquire("k")


def test_closing_an_installed_fake_restores_the_variables(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("LOCK_TLS", "true")
    before = dict(os.environ)
    with FakeServer().install():
        assert os.environ["LOCK_TLS"] == "false"
    assert os.environ == before


async def test_an_installed_fake_wins_over_variables_that_are_loaded_later() -> None:
    with FakeServer().install() as server:
        os.environ.update(LOCK_ADDR="127.0.0.1:1", LOCK_ACCESS_TOKEN_FILE="missing.token")
        async with aio.Client.from_env() as locks:
            await locks.acquire("k")
            assert server.client().holder("k")


async def test_a_reset_leaves_neither_holders_nor_waiters() -> None:
    server = FakeServer()
    lock = server.client().acquire("k", at_least=60)
    waiter = asyncio.create_task(server.aio_client().acquire("k", at_least=60))
    await asyncio.sleep(0)
    server.reset()
    with pytest.raises(LockLost):
        await waiter
    assert not lock.held
    assert server.client().try_acquire("k")


def test_an_earlier_client_from_the_environment_follows_each_installed_fake(
    address: str, rival: Client, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("LOCK_ADDR", address)
    with Client.from_env() as locks:
        job = locks.try_lock("job", at_least=LONG)(lambda: "ran")
        held = locks.acquire("real", lease=LONG)
        for _ in range(2):
            with FakeServer().install() as server:
                assert job() == "ran"
                assert server.client().holder("job")
                assert not rival.holder("job")
                assert rival.holder("real")  # It has an explicit address.
                held.renew()
        assert locks.holder("real")


async def test_an_earlier_asyncio_client_follows_an_installed_fake(
    address: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("LOCK_ADDR", address)
    async with aio.Client.from_env() as locks:
        with FakeServer().install() as server:
            await locks.acquire("k")
            assert server.client().holder("k")
    assert server.client().try_acquire("k")  # The close has reached the fake too.


def test_an_installed_fake_keeps_an_explicit_limit() -> None:
    with FakeServer(max_lease=60).install(), pytest.raises(Refused, match="max_lease"):
        Client.from_env().acquire("k", at_least=61)


@pytest.mark.parametrize("client", ["Client.from_env()", "earlier"])
def test_a_forked_worker_shares_the_locks_of_an_installed_fake(client: str, address: str) -> None:
    program = f"""
        import os
        from caddylock import Client
        from caddylock.testing import FakeServer
        os.environ.update(LOCK_TLS="true", LOCK_ACCESS_TOKEN="s" * 32)
        earlier = Client.from_env()
        FakeServer().install()
        locks = {client}
        with locks.lock("parent") as lock:
            if not os.fork():
                print(lock.held, locks.try_acquire("parent"))
                locks.acquire("k", lease=600, note="child").detach()
                locks.close()
                os._exit(0)
            os.wait()
        print(locks.holder("k").note)
    """
    assert run_program(address, program) == "False None\nchild\n"
