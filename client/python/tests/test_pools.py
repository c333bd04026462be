"""The lists, blocks and failures of pools."""

import asyncio

import pytest

import caddylock
from caddylock import ClientClosed, LockLost, LockTimeout, aio
from caddylock._arguments import Members, Terms
from caddylock._core.caller import Caller
from caddylock._core.members import AcquireMembers
from caddylock.testing import FakeServer
from stage import Stage

KEYS = ["a", "b", "c"]


@pytest.mark.parametrize(
    ("keys", "take", "cause"),
    [
        ([], 1, "empty"),
        ("abc", 1, "write a list"),
        (["a", "b", "a"], 1, "'a' is listed twice"),
        (["a", "b\n"], 1, "LF"),
        ([0, 1], 1, "write a str"),
        (KEYS, 0, "take is 0"),
        (KEYS, 1.5, "write an int"),
        (KEYS, 4, "cannot take 4 members of a pool of 3"),
        ([str(n) for n in range(257)], 1, "at most 256"),
        ([str(n) for n in range(256)], 129, "from 1 to 128"),
    ],
)
def test_a_bad_list_is_rejected_with_its_cause(keys, take, cause):
    for locks in FakeServer().client(), FakeServer().aio_client():
        with pytest.raises((ValueError, TypeError), match=cause):
            locks.lock_some(keys, take)


def test_decorated_functions_learn_their_members():
    locks = FakeServer().client()

    @locks.lock_any(iter(KEYS))
    def one():
        return caddylock.current_lock().key

    @locks.lock_some(KEYS, 2)
    def two():
        return one(), caddylock.current_multi_lock().keys

    assert two() == ("c", ["a", "b"])
    assert one() == "a"
    with pytest.raises(RuntimeError, match="lock_some"):
        caddylock.current_multi_lock()


async def test_a_lost_member_cancels_the_block_and_the_other_stays_locked_for_7_seconds():
    server = FakeServer()

    @server.aio_client().lock_some(KEYS, 2)
    async def work():
        server.lose(aio.current_multi_lock().keys[1])
        await asyncio.Future()

    with pytest.raises(LockLost, match="'b'"):
        await work()
    assert server.client().query("a").lease_left == 7


def test_close_leaves_a_member_to_its_running_block():
    server = FakeServer()
    locks, rival = server.client(), server.client()

    @locks.lock_any(KEYS)
    def work():
        locks.close()
        assert rival.query("a").token

    with pytest.raises(ClientClosed):
        work()
    assert not rival.query("a").token


async def test_the_fake_serves_the_next_caller_after_a_timeout_and_a_cancellation():
    server = FakeServer()
    locks = server.aio_client()
    await locks.acquire("a")
    impatient = asyncio.create_task(locks.acquire_some(KEYS, 3, wait=5))
    cancelled = asyncio.create_task(locks.acquire_some(KEYS, 3))
    last = asyncio.create_task(locks.acquire_any(KEYS))
    await asyncio.sleep(0)

    server.advance(5)
    with pytest.raises(LockTimeout):
        await impatient
    assert not last.done()

    cancelled.cancel()
    assert (await last).key == "b"


@pytest.mark.parametrize("grants", ["0:7", "0:7 0:8", "0:7 3:8", "0:7 1:8 2:9"])
def test_a_grant_that_does_not_fit_the_list_breaks_the_connection(grants):
    stage = Stage()
    caller = Caller(None, None, None, None)
    acquire = stage.start(AcquireMembers(stage.core.holds, caller, Members(KEYS, 2), Terms({})))
    connection, _ = stage.sent[-1]

    stage.reply(f"G {grants}")
    assert "does not match" in connection.error
    assert not acquire.holds
