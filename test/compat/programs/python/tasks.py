"""Asynchronous blocks await a thread, fail, and are cancelled."""

import asyncio

from caddylock import aio


async def main():
    async with aio.Client.from_env() as locks:
        entered = asyncio.Event()

        @locks.lock("job", wait=5)
        async def parse(text):
            return await asyncio.to_thread(int, text)

        @locks.lock("job")
        async def idle():
            entered.set()
            await asyncio.sleep(60)

        results = await asyncio.gather(parse("1"), parse("x"), return_exceptions=True)
        print(results[0], type(results[1]).__name__)

        task = asyncio.create_task(idle())
        await entered.wait()
        task.cancel()
        print("after a cancellation", await parse("2"))


asyncio.run(main())

# > 1 ValueError
# > after a cancellation 2
