"""A block gives up waiting for a thread, or fails beside one. The next caller gets the key."""

import asyncio
import contextlib
import threading

from caddylock import LockTimeout, aio

finished = threading.Event()


async def poll():
    with contextlib.suppress(asyncio.TimeoutError):
        await asyncio.wait_for(asyncio.to_thread(finished.wait), 0.3)


async def fail():
    asyncio.get_running_loop().run_in_executor(None, finished.wait)
    raise ValueError


async def main():
    async with aio.Client.from_env() as locks:
        for key, work in {"poll": poll, "fail": fail}.items():
            with contextlib.suppress(ValueError):
                async with locks.lock(key, lease=4):
                    await work()
            try:
                async with locks.lock(key, wait=8):
                    print(key, "freed")
            except LockTimeout:
                print(key, "still held")
        finished.set()


asyncio.run(main())

# > poll freed
# > fail freed
