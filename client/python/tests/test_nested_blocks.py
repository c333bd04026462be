"""Random programs of nested `async with` blocks.

After each step and each virtual second, every key is compared with "Interrupted blocks" in the
manual. Java's NestedBlocksTest is the twin of this test.
"""

import asyncio
from dataclasses import dataclass
from math import inf
from random import Random
from types import SimpleNamespace

import pytest

from caddylock import LockError, _tasks, aio, testing

SEEDS = 300
STEPS = 16
MAX_DEPTH = 3

LEASE = 30
KEPT_AFTER_INTERRUPT = 7
CLOSE_TIMEOUT = 5


@pytest.mark.parametrize("as_on_python_3_10", [False, True])
async def test_only_an_interrupted_block_keeps_its_key_and_every_lost_block_learns_of_its_loss(
    monkeypatch, as_on_python_3_10
):
    if as_on_python_3_10:
        monkeypatch.setattr(_tasks, "sys", SimpleNamespace(version_info=(3, 10)))
    # Without a limit in real time, only the fake's clock ends a close's wait for the blocks.
    monkeypatch.setattr(testing._Runner, "_limit_close", lambda _: None)
    for seed in range(SEEDS):
        story = Story(seed)
        try:
            await asyncio.create_task(story.play())
        except (Exception, asyncio.CancelledError) as failure:
            raise AssertionError("\n".join([f"seed {seed}:", *story.log])) from failure


@dataclass(eq=False)
class Block:
    """What the manual promises for one block and its key."""

    key: str
    client: aio.Client
    lock: aio.Lock | None = None
    at_most: float = inf
    free_at: float = inf
    kept_until: float = 0
    ended: bool = False  # The lock was lost, or its client closed, before the block released it.
    owed_an_interrupt: bool = False  # The program has caught no cancellation since that end.
    released: bool = False
    settled: bool = False  # The key is free or left to its lease, so the client cannot change it.

    def settle(self, instant):
        if not self.settled:
            self.settled, self.free_at = True, instant


class Story:
    """One program, which runs in one task."""

    def __init__(self, seed):
        self.random = Random(seed)
        self.server = testing.FakeServer()
        self.rival = self.server.client()
        first = self.server.aio_client()
        self.clients = [first, self.random.choice([first, self.server.aio_client()])]
        self.close_ends, self.closers = {}, []
        self.all, self.open, self.log = [], [], []
        self.steps = self.now = 0

    async def play(self):
        while self.has_next_step():
            await self.nest()
        self.compute(KEPT_AFTER_INTERRUPT)
        await asyncio.gather(*self.closers)

    def has_next_step(self):
        self.steps += 1
        return self.steps <= STEPS

    async def nest(self):
        block = Block(f"k{self.steps}", self.random.choice(self.clients))

        async def enter():
            async with block.client.lock(block.key, **self.draw_options(block)) as block.lock:
                await self.run(block)

        async def generator():
            self.say("begins a generator")
            yield await enter()

        try:
            if self.random.randrange(4):
                await enter()
            else:
                async for _ in generator():
                    pass
        except (asyncio.CancelledError, LockError, WorkError) as failure:
            self.compare()
            if self.open and self.random.randrange(3) == 0:
                raise
            self.caught(failure)
        self.compare()

    def draw_options(self, block):
        time, kind = self.random.randint(1, 12), self.random.randrange(4)
        if kind == 0:
            block.at_most = block.free_at = self.now + time
            return {"lease": LEASE, "at_most": time}
        if kind == 1:
            block.free_at = self.now + time
            return {"lease": time, "renew": False}
        return {"lease": LEASE}

    async def run(self, block):
        self.all.append(block)
        self.open.append(block)
        end = "" if block.free_at == inf else f", which ends at {block.free_at}"
        self.say(f"client {self.clients.index(block.client)} enters {block.key}{end}")
        try:
            while self.has_next_step() and self.random.randrange(6):
                await self.step()
                self.compare()
        finally:
            self.say(f"leaves {block.key}")
            self.open.remove(block)
            block.settle(min(max(self.now, block.kept_until), block.at_most))

    async def step(self):
        match self.random.randrange(14 if len(self.open) < MAX_DEPTH else 10):
            case 0 | 1 | 2 | 3:
                await self.wait(self.random.randrange(13))
            case 4 | 5:
                self.compute(self.random.randint(1, 12))
            case 6:
                self.force_release(self.random.choice(self.open))
            case 7:
                await self.release(self.random.choice(self.open))
            case 8:
                await self.close(self.random.choice(self.clients))
            case 9:
                self.say("fails")
                raise WorkError
            case _:
                await self.nest()

    async def wait(self, seconds):
        """Wait for work elsewhere."""
        self.say(f"waits up to {seconds} s")
        try:
            await self.run_loop()
            for _ in range(seconds):
                self.tick()
                await self.run_loop()
        except asyncio.CancelledError as interrupt:
            if self.random.randrange(2):
                self.caught(interrupt)
                return
            self.compute(self.random.choice([0, self.random.randint(1, 9)]))
            raise
        assert not [block.key for block in self.open if block.owed_an_interrupt]

    async def run_loop(self):
        """Let the client cancel the task, which it can do only while the task awaits."""
        for block in self.open:
            if not (block.ended or block.released or block.lock.held):
                self.say(f"{block.key} has ended")
                block.ended = block.owed_an_interrupt = True
                for each in self.open:
                    each.kept_until = self.now + KEPT_AFTER_INTERRUPT
        await asyncio.sleep(0)

    def caught(self, failure):
        self.say(f"catches {type(failure).__name__}")
        if isinstance(failure, asyncio.CancelledError):
            assert any(block.ended for block in self.open), "a cancellation outlived its block"
            for block in self.open:
                block.owed_an_interrupt = False

    def compute(self, seconds):
        """Let time pass while the event loop is blocked."""
        self.say(f"computes for {seconds} s")
        for _ in range(seconds):
            self.tick()

    def force_release(self, block):
        if self.now < block.free_at:
            self.say(f"an operator frees {block.key}")
            self.server.lose(block.key)
            block.settled, block.free_at = True, self.now

    async def release(self, block):
        self.say(f"releases {block.key}")
        block.released = block.released or block.lock.held
        block.settle(self.now)
        try:
            await block.lock.release()
        except LockError as ended:
            self.caught(ended)

    async def close(self, client):
        await self.wait(0)
        self.say(f"another task closes client {self.clients.index(client)}")
        self.close_ends.setdefault(client, self.now + CLOSE_TIMEOUT)
        self.closers.append(asyncio.create_task(client.close()))
        await asyncio.sleep(0)
        await self.wait(0)

    def tick(self):
        self.server.advance(1)
        self.now += 1
        for block in self.open:
            if not block.settled and self.close_ends.get(block.client) == self.now:
                # The block has outlasted the close, which leaves its key to the lease.
                left = self.rival.query(block.key).lease_left
                assert left >= min(block.free_at - self.now, LEASE * 2 / 3), block.key
                block.settle(self.now + left)
            elif block.free_at == self.now:
                block.settle(self.now)
        self.compare()

    def compare(self):
        held = [block.key for block in self.all if self.rival.query(block.key).lease_left]
        self.all = [block for block in self.all if self.now < block.free_at]
        assert held == [block.key for block in self.all], f"the keys that are held at {self.now}"

    def say(self, event):
        self.log.append(f"{self.now} s: {event}")


class WorkError(Exception):
    pass
