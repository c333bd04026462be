"""The spread for asyncio, in an event loop whose time is that of the fake server."""

import asyncio
import random
import selectors
from collections.abc import Awaitable, Callable
from contextlib import closing
from functools import partial

import pytest

from caddylock import ClientClosed, LockLost, Unavailable
from caddylock.election import AsyncTerm
from caddylock.spread import AsyncSpread
from caddylock.testing import FakeServer

LEASE = 5
STEP = 0.125


class VirtualLoop(asyncio.SelectorEventLoop):
    """Moves the clock of the fake server whenever it would sleep."""

    def __init__(self, server: FakeServer) -> None:
        self.server = server
        selector = selectors.SelectSelector()
        selector.select = self._advance
        super().__init__(selector)

    def time(self) -> float:
        return self.server._table.now

    def _advance(self, timeout: float | None) -> list[object]:
        assert self.time() < 3600, "the test is stuck"
        self.server.advance(STEP if timeout is None else min(timeout, STEP))
        return []


def in_virtual_time(test: Callable[[FakeServer], Awaitable[None]]) -> None:
    unhandled: list[object] = []
    with closing(VirtualLoop(FakeServer())) as loop:
        loop.set_exception_handler(lambda _, error: unhandled.append(error))
        loop.run_until_complete(test(loop.server))
        assert (unhandled, asyncio.all_tasks(loop)) == ([], set())


class SlowWork:
    """Runs until it is cancelled, and then needs two seconds for its cleanup."""

    def __init__(self) -> None:
        self.cleaned: list[str] = []

    async def __call__(self, term: AsyncTerm) -> None:
        try:
            await asyncio.Future()
        finally:
            await asyncio.sleep(2)
            self.cleaned.append(term.key)


class Fleet:
    """Replicas whose work records who works on each key."""

    def __init__(self, server: FakeServer, chance: random.Random) -> None:
        self.server, self.chance = server, chance
        self.keys = [f"k{n}" for n in range(chance.randint(1, 20))]
        self.members: list[AsyncSpread] = []
        self.workers: dict[str, AsyncSpread] = {}
        self.errors: list[Exception] = []
        self.moves = 0

    def load_of(self, member: AsyncSpread) -> int:
        return list(self.workers.values()).count(member)

    async def work(self, member: AsyncSpread, term: AsyncTerm) -> None:
        assert self.workers.setdefault(term.key, member) is member, "a key has two workers"
        self.moves += 1
        try:
            await asyncio.Future()
        finally:
            await asyncio.sleep(self.chance.random())
            del self.workers[term.key]

    async def change(self) -> int:
        """Let a replica join, leave or die. Return the fewest moves that make the loads even."""
        event = self.chance.choice(["join", "join", "join", "leave", "die"])
        if event == "join" or len(self.members) < 2:
            options = {"lease": LEASE, "on_error": self.errors.append}
            member = AsyncSpread(self.server.aio_client(), "g", self.keys, **options)
            member.start(partial(self.work, member))
            self.members.append(member)
            return len(self.keys) // len(self.members)

        member = self.members.pop(self.chance.randrange(len(self.members)))
        load = self.load_of(member)
        if event == "die":  # Its locks and its membership are left to their leases.
            runner = member._locks._runner()
            runner.post(runner.core.shut_down)
            with pytest.raises(ClientClosed):
                await member._running[0]
        await member.stop()
        return load


@pytest.mark.parametrize("seed", range(5))
def test_joins_leaves_and_deaths_keep_one_worker_a_key_even_loads_and_the_fewest_moves(
    seed: int,
) -> None:
    async def test(server: FakeServer) -> None:
        fleet = Fleet(server, random.Random(seed))
        for _ in range(12):
            wanted = fleet.moves + await fleet.change()
            await asyncio.sleep(LEASE + 2 + fleet.chance.random())
            loads = list(map(fleet.load_of, fleet.members))
            assert (sum(loads), fleet.moves, fleet.errors) == (len(fleet.keys), wanted, [])
            assert max(loads) - min(loads) <= 1
        await asyncio.gather(*(member.stop() for member in fleet.members))

    in_virtual_time(test)


@pytest.mark.parametrize("how", ["stop", "cancel", "cancel every task", "close"])
def test_each_way_to_end_cancels_the_work_once_and_waits_for_it(how: str) -> None:
    async def test(server: FakeServer) -> None:
        locks, work = server.aio_client(), SlowWork()
        spread = AsyncSpread(locks, "g", ["a", "b"], on_error=pytest.fail)
        run = asyncio.create_task(spread.run(work))
        await asyncio.sleep(3)
        if how == "stop":
            await asyncio.gather(spread.stop(), spread.stop())
            assert len(work.cleaned) == 2
        elif how == "close":
            await locks.close()
        elif how == "cancel":
            while run.cancel():  # as anyio does
                await asyncio.sleep(STEP)
        else:  # as `asyncio.run` does at its end
            for task in asyncio.all_tasks() - {asyncio.current_task()}:
                task.cancel()
        (outcome,) = await asyncio.gather(run, return_exceptions=True)
        kinds = {"stop": type(None), "close": ClientClosed}
        assert isinstance(outcome, kinds.get(how, asyncio.CancelledError))
        assert sorted(work.cleaned) == ["a", "b"]

    in_virtual_time(test)


@pytest.mark.parametrize("when", ["in its term", "in its cleanup", "in a child after a loss"])
def test_stop_from_within_the_work_does_not_wait_for_itself(when: str) -> None:
    async def test(server: FakeServer) -> None:
        spread = AsyncSpread(server.aio_client(), "g", ["a"], on_error=lambda _: None)
        cleaned = []

        async def work(term: AsyncTerm) -> None:
            try:
                if when == "in its term":
                    await spread.stop()
                elif when == "in its cleanup":
                    run.cancel()
                    await asyncio.Future()
                else:
                    server.lose("a")
                    await asyncio.Future()
            finally:
                await (asyncio.create_task(spread.stop()) if "child" in when else spread.stop())
                await asyncio.sleep(1)
                cleaned.append(term.key)

        run = spread.start(work)
        await asyncio.wait([run])
        assert cleaned == ["a"]

    in_virtual_time(test)


def test_work_that_awaits_a_cancelled_future_has_failed_and_runs_again() -> None:
    async def test(server: FakeServer) -> None:
        errors, cancelled = [], asyncio.Future()
        cancelled.cancel()
        spread = AsyncSpread(server.aio_client(), "g", ["a"], on_error=errors.append)
        spread.start(lambda _: cancelled)
        await asyncio.sleep(1.5)
        await spread.stop()
        assert list(map(str, errors)) == ["the work awaited something that was cancelled"] * 2

    in_virtual_time(test)


def test_an_error_of_the_work_is_reported_although_a_stop_cancels_its_release() -> None:
    async def test(server: FakeServer) -> None:
        errors, stops, error = [], [], OSError()
        spread = AsyncSpread(server.aio_client(), "g", ["a"], on_error=errors.append)

        async def work(_: AsyncTerm) -> None:
            server._table.execute = lambda *_: None  # The release gets no answer.
            stops.append(asyncio.create_task(spread.stop()))
            raise error

        await spread.run(work)
        assert errors == [error]

    in_virtual_time(test)


def test_a_replica_works_again_after_an_outage() -> None:
    async def test(server: FakeServer) -> None:
        errors, work = [], SlowWork()
        spread = AsyncSpread(server.aio_client(), "g", ["a", "b"], on_error=errors.append)
        spread.start(work)
        await asyncio.sleep(1)
        with server.outage():
            await asyncio.sleep(60)
            assert sorted(work.cleaned) == ["a", "b"]
        await asyncio.sleep(10)
        await spread.stop()
        assert sorted(work.cleaned) == ["a", "a", "b", "b"]
        assert set(map(type, errors)) == {LockLost, Unavailable}

    in_virtual_time(test)
