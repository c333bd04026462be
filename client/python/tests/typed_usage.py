"""The types that users see. Only the type checkers read this file, and mypy checks each ignore."""

from datetime import timedelta

from typing_extensions import assert_type

from caddylock import Client, Holder, Lock, MultiLock, aio
from caddylock.election import AsyncTerm
from caddylock.spread import AsyncSpread, Spread


def threads(locks: Client) -> None:
    @locks.lock("k", lease=timedelta(minutes=1), wait=None)
    def job(number: int) -> str:
        return str(number)

    assert_type(job(1), str)
    assert_type(locks.holder("k"), Holder | None)
    with locks.lock_all(["a", "b"]) as both:
        assert_type(both, MultiLock)
    assert_type(locks.try_acquire("k"), Lock | None)
    assert_type(locks.try_lock("k")(job)(1), str | None)
    assert_type(locks.locked("k/{number}")(job)(1), str)
    with locks.try_lock("k") as maybe:
        assert_type(maybe, Lock | None)
    job("1")  # type: ignore[arg-type]
    locks.acquire("k", timeout=1)  # type: ignore[call-arg]


async def tasks() -> None:
    async with aio.Client.from_env() as locks, locks.lock("k") as lock:
        assert_type(lock.token, int)
        async with await locks.acquire("j") as other:
            assert_type(other, aio.Lock)
        assert_type(await locks.lock("j")(locks.holder)("k"), Holder | None)


async def spreads(locks: Client, async_locks: aio.Client) -> None:
    async def work(term: AsyncTerm) -> None:
        assert_type(term.key, str)

    Spread(locks, "g", ["a"], lease=5).run(lambda term: assert_type(term.ended.wait(), bool))
    await AsyncSpread(async_locks, "g", ["a"]).run(work)
    Spread(async_locks, "g", ["a"])  # type: ignore[arg-type]
