"""Both APIs behave alike, against the real server and against the fake."""

import asyncio
import inspect
import pickle
from datetime import timedelta

import pytest

import caddylock
from caddylock import (
    ClientClosed,
    LockLost,
    LockReleased,
    LockTimeout,
    NotHeld,
    Refused,
    Status,
    aio,
)
from caddylock.testing import FakeServer
from support import LONG, PATIENCE, eventually


@pytest.fixture(autouse=True)
def _patient_lookup(monkeypatch):
    monkeypatch.setattr("caddylock._core.queries.Lookup.attempt_timeout", PATIENCE)


@pytest.fixture(params=["real", "fake"])
def fake(request):
    return FakeServer() if request.param == "fake" else None


@pytest.fixture
def rival(fake, request):
    with fake.client() if fake else caddylock.Client(request.getfixturevalue("address")) as client:
        yield client


@pytest.fixture(params=[caddylock, aio], ids=["threads", "asyncio"])
def locks(fake, request):
    if fake:
        client = (fake.aio_client if request.param is aio else fake.client)(name="job")
    else:
        client = request.param.Client(request.getfixturevalue("address"), name="job")
    yield client
    asyncio.run(call(client.close))


async def call(method, *args, **options):
    if inspect.iscoroutinefunction(method):
        return await method(*args, **options)
    return await asyncio.to_thread(method, *args, **options)


async def queue_up(locks, rival, **options):
    before = rival.query("k").waiters
    task = asyncio.create_task(call(locks.acquire, "k", **options))
    await eventually(lambda: rival.query("k").waiters > before)
    return task


async def test_the_life_of_a_lock(locks):
    key = " naïve \udcff key "
    lock = await call(locks.acquire, key, lease=timedelta(hours=1))
    assert (lock.key, lock.held) == (key, True)
    assert (await call(locks.holder, key)).token == lock.token > 2**53
    await call(lock.renew, LONG)
    assert 0 < lock.lease_left <= LONG
    assert 0 < (await call(locks.query, key)).lease_left <= LONG
    await call(lock.release)
    assert await call(locks.query, key) == Status(0, 0, 0)
    assert await call(locks.holder, key) is None
    assert not lock.lost.is_set()
    await call(lock.release)
    for method in (lock.check, lock.renew):
        with pytest.raises(LockReleased):
            await call(method)


async def test_a_timeout_names_the_holder_and_survives_pickling(locks):
    await call(locks.acquire, "k")
    with pytest.raises(LockTimeout, match="acquire 'k': held by job") as caught:
        await call(locks.acquire, "k", wait=timedelta())
    assert pickle.loads(pickle.dumps(caught.value)).holder.name == locks.name
    with pytest.raises(LockTimeout, match="the key is held"):
        await call(locks.acquire, "k", wait=0, holder_lookup=False)


async def test_a_waiting_writer_goes_before_later_readers(locks, rival):
    reader = rival.acquire("k", shared=True)
    writer = await queue_up(locks, rival)
    later = [await queue_up(locks, rival, shared=True) for _ in range(2)]
    reader.release()
    await call((await writer).release)
    tokens = [lock.token for lock in await asyncio.gather(writer, *later)]
    assert tokens == sorted(tokens)


async def test_the_smallest_limit_applies(locks):
    await call(locks.acquire, "k", limit=2)
    await call(locks.acquire, "k", limit=5)
    with pytest.raises(LockTimeout, match="and by 1 more"):
        await call(locks.acquire, "k", limit=5, wait=0)


async def test_several_keys_are_granted_together_or_not_at_all(locks, rival):
    with rival.lock("b"), pytest.raises(LockTimeout):
        await call(locks.acquire_all, ["b", "a"], wait=0, at_least=LONG)
    await eventually(lambda: not rival.holder("a"))
    both = await call(locks.acquire_all, iter("ba"), at_least=LONG)
    await call(both.release)
    assert list(both.tokens.items()) == [(key, rival.query(key).token) for key in "ab"]


async def test_a_detached_lock_is_used_by_its_token(locks):
    lock = await call(locks.acquire, "k")
    lock.detach()
    await call(locks.renew, "k", lock.token, LONG)
    with pytest.raises(NotHeld, match="another token"):
        await call(locks.release, "k", 1)
    await call(locks.release, "k", lock.token)
    with pytest.raises(NotHeld, match="released"):
        await call(locks.renew, "k", lock.token, 1)


async def test_a_renewal_reveals_a_loss(locks, rival):
    lock = await call(locks.acquire, "k")
    watcher = asyncio.create_task(call(lock.lost.wait))
    rival.release("k", lock.token)
    with pytest.raises(LockLost):
        await call(lock.renew)
    assert await watcher


async def test_an_expired_lease_passes_the_key_on(locks, rival, fake):
    first = rival.acquire("k", lease=LONG)
    waiter = await queue_up(locks, rival)
    rival.renew("k", first.token, 0.01)
    if fake:
        fake.advance(0.01)
    assert (await waiter).token > first.token
    with pytest.raises(LockLost, match="another token"):
        first.release()


async def test_an_excessive_lease_is_refused(locks):
    with pytest.raises(Refused, match="max_lease"):
        await call(locks.acquire, "k", lease=timedelta.max)


async def test_close_leaves_nothing(locks, rival):
    lock = await call(locks.acquire, "k")
    waiter = await queue_up(locks, rival)
    await call(locks.close)
    assert rival.query("k") == Status(0, 0, 0)
    for ended in (waiter, call(lock.release), call(locks.query, "k")):
        with pytest.raises(ClientClosed):
            await ended


async def test_a_pool_prefers_the_least_used_member_and_then_the_earliest(locks):
    taken = [await call(locks.acquire_any, ["b", "a"], limit=2) for _ in range(4)]
    assert [lock.key for lock in taken] == ["b", "a", "b", "a"]

    with pytest.raises(LockTimeout, match="too few members") as raised:
        await call(locks.acquire_any, ["b", "a"], limit=2, wait=0)
    assert raised.value.key == "{b,a}"


async def test_a_caller_that_wants_two_members_holds_none_and_is_not_passed(locks, rival):
    def is_reserved():
        try:
            rival.acquire_any(["a", "b"], wait=0).release()
        except LockTimeout:
            return True
        return False

    busy = rival.acquire("a")
    both = asyncio.create_task(call(locks.acquire_some, ["b", "a"], 2))
    await eventually(is_reserved)
    assert not rival.query("b").token

    busy.release()
    assert (await both).keys == ["b", "a"]


@pytest.mark.parametrize("options", [{}, {"shared": True}])
async def test_the_largest_pool_is_granted(locks, options):
    keys = [f"{n:01024}" for n in range(256)]
    assert (await call(locks.acquire_some, keys, 128, **options)).keys == keys[:128]


@pytest.mark.parametrize(
    "note", [" 100%41 + größe=\t ", "é" * 256, ""], ids=["odd", "long", "none"]
)
async def test_every_key_of_every_form_has_its_note_unchanged(locks, rival, note):
    for key in "abc":
        await call(locks.acquire, key, note=note)
    await call(locks.acquire_all, ["d", "e"], note=note)
    await call(locks.acquire_any, ["f"], note=note)
    await call(locks.acquire_some, ["g", "h"], 2, note=note)
    assert {rival.holder(key).note for key in "abcdefgh"} == {note}


async def test_a_timeout_gives_the_note_with_control_characters_escaped(locks, rival):
    note = 'größe "x"\\\x1b\u2028'
    with rival.lock("k", note=note), pytest.raises(LockTimeout) as caught:
        await call(locks.acquire, "k", wait=0)
    assert caught.value.holder.note == note
    assert str(caught.value).endswith(r', note: "größe \"x\"\\\x1b\u2028"')


async def test_a_job_is_declared_without_a_warning_but_not_on_a_pool(locks, caplog, monkeypatch):
    monkeypatch.setattr("caddylock._core.declare._MAX_PATIENCE", PATIENCE)
    await call(locks.acquire, "k", lease=LONG, monitor=timedelta(days=1))
    assert "monitor" not in caplog.text
    with pytest.raises(ValueError, match="monitor cannot watch a pool"):
        locks.lock_any(["a", "b"], monitor=60)
