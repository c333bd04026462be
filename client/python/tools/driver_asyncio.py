"""The conformance driver of caddylock.aio.Client."""

import asyncio
import sys
from contextlib import suppress

import driver
from caddylock import LockError, aio
from caddylock.election import AsyncElection
from caddylock.spread import AsyncSpread


class Commands(driver.Commands):
    def __init__(self):
        super().__init__(aio.Client)
        self.tasks = {}
        self.endings = {}
        self.exiting = False

    def connect(self):
        return self.client.__aenter__()

    async def acquire(self, call, **fields):
        self.locks[call] = await self.form("acquire", **fields)
        return self.locks[call]

    async def run(self, call, stubborn=False, elsewhere=False, **fields):
        self.endings[call] = asyncio.Queue()
        async with self.form("lock", **fields) as self.locks[call]:
            driver.answer_result(call, self.locks[call], "entered")
            try:
                if await self.ending(call, stubborn and not elsewhere):
                    raise driver.BodyError
            finally:
                if not elsewhere and not self.locks[call].held:
                    with suppress(LockError):  # The end of the block raises it again.
                        await self.locks[call].release()

    async def campaign(self, call, background=False, **fields):
        async def lead(term):
            driver.answer(call, "entered", token=term.token)
            try:
                if await self.endings[call].get():
                    raise driver.BodyError
            except asyncio.CancelledError:
                driver.answer(call, "told")
                raise

        self.endings[call] = asyncio.Queue()
        await self.serve(self.new_election(AsyncElection, call, **fields), lead, background)

    async def spread(self, call, background=False, stubborn=False, **fields):
        async def work(term):
            driver.answer_term(call, "entered", term)
            told = None
            while True:
                try:
                    fail = await self.endings_of(call, term.key).get()
                    break
                except asyncio.CancelledError as error:
                    driver.answer_term(call, "told", term)
                    if not stubborn or self.exiting:
                        raise
                    told = error
            if fail:
                raise driver.BodyError
            if told:
                raise told

        await self.serve(self.new_election(AsyncSpread, call, **fields), work, background)

    async def serve(self, election, lead, background):
        if background:
            with suppress(LockError):  # The handler has reported it.
                await election.start(lead)
        else:
            await election.run(lead)

    def resign(self, call):
        self.tasks[call, "resign"] = asyncio.create_task(self.elections[call].stop())

    def leader(self, key):
        return AsyncElection(self.client, key).leader()

    async def ending(self, call, stubborn):
        while True:
            try:
                return await self.endings[call].get()
            except asyncio.CancelledError:
                if not stubborn or self.exiting:
                    raise

    def endings_of(self, call, key):
        return self.endings.setdefault((call, key) if key else call, asyncio.Queue())

    def leave(self, call, key=None, fail=False):
        self.endings_of(call, key).put_nowait(fail)

    def cancel(self, call):
        self.tasks[call].cancel()

    async def watch(self, lock):
        await self.locks[lock].lost.wait()
        self.check(lock)

    async def close(self):
        await self.client.close()
        driver.expect_no_thread()
        if any(not timer.cancelled() for timer in asyncio.get_running_loop()._scheduled):
            raise RuntimeError("the client's timer remains")

    async def execute(self, call, verb, fields):
        try:
            result = getattr(self, verb)(**fields)
            driver.answer_result(call, await result if asyncio.iscoroutine(result) else result)
        except asyncio.CancelledError:
            driver.answer(call, "cancelled")
        except Exception as error:
            driver.answer_error(call, error)


async def main(commands):
    print("ready", flush=True)
    while line := await asyncio.to_thread(sys.stdin.readline):
        command = driver.parse(line)
        commands.tasks[command[0]] = asyncio.create_task(commands.execute(*command))
    commands.exiting = True


# Some scenarios exit with held locks, which would warn if they were collected before the exit.
COMMANDS = Commands()
asyncio.run(main(COMMANDS))
