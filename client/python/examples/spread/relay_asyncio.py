"""The program of relay.py, for asyncio."""

import asyncio
import signal

import aio_outbox as outbox

from caddylock.aio import Client
from caddylock.election import AsyncTerm
from caddylock.spread import AsyncSpread


async def send_batch(term: AsyncTerm) -> None:
    batch = await outbox.next_batch(term.key)
    for message in batch:
        term.check_lock()
        await outbox.send(message, term.token)
    await outbox.mark_sent(batch, term.token)


async def relay(term: AsyncTerm) -> None:
    while term.held:
        batch = asyncio.create_task(send_batch(term))
        try:
            await asyncio.shield(batch)
        finally:
            await batch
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
        await replica  # It raises if a refusal has ended the replica.


if __name__ == "__main__":
    asyncio.run(main())
