"""The program of outbox.py, for asyncio."""

import asyncio
import signal

from caddylock.aio import Client
from caddylock.election import AsyncTerm
from caddylock.spread import AsyncSpread


async def relay(term: AsyncTerm) -> None:
    while term.held:  # The task is cancelled only once, and a library can drop that.
        print(f"sending a of {term.key} with token {term.token}")
        await asyncio.sleep(0.25)


async def main() -> None:
    terminated = asyncio.Event()
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, terminated.set)
    async with Client.from_env() as locks:
        shards = [f"billing/outbox/{n}" for n in range(16)]
        spread = AsyncSpread(locks, "billing/outbox", shards)
        replica = spread.start(relay)
        replica.add_done_callback(lambda _: terminated.set())
        await terminated.wait()
        await spread.stop()
        await replica  # It raises the refusal, if one has ended the replica.


asyncio.run(main())
