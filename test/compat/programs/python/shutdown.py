"""A service closes its client while a block runs."""

import asyncio

from caddylock import aio


async def main():
    locks = aio.Client.from_env()
    entered = asyncio.Event()

    @locks.lock("job")
    async def work():
        entered.set()
        await asyncio.sleep(60)

    task = asyncio.create_task(work())
    await entered.wait()
    await locks.close()
    await asyncio.gather(task, return_exceptions=True)

    async with aio.Client.from_env() as successor:
        async with successor.try_lock("job") as lock:
            print("free at once" if lock else "still held")
        async with successor.lock("job", wait=15):
            print("taken over")


asyncio.run(main())

# > still held
# > taken over
