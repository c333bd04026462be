"""The conformance driver of caddylock.aio.Client."""

import asyncio
import sys

import driver
from caddylock import aio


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

    async def run(self, call, stubborn=False, **fields):
        self.endings[call] = asyncio.Queue()
        async with self.form("lock", **fields) as self.locks[call]:
            driver.answer_result(call, self.locks[call], "entered")
            if await self.ending(call, stubborn):
                raise driver.BodyError

    async def ending(self, call, stubborn):
        while True:
            try:
                return await self.endings[call].get()
            except asyncio.CancelledError:
                if not stubborn or self.exiting:
                    raise

    def leave(self, call, fail=False):
        self.endings[call].put_nowait(fail)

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


asyncio.run(main(Commands()))
