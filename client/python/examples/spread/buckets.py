"""Gives each customer one connection among all replicas, while customers come and go.

The spread has a fixed number of buckets, and a hash puts each customer into one. A change also
reconnects the other customers of its bucket, so choose many buckets. This needs Python 3.11.

Stop all replicas before you change the hash or the number of buckets. Otherwise a customer gets two
workers, and each has a valid token.
"""

import asyncio
import signal
import zlib

from caddylock.aio import Client
from caddylock.election import AsyncTerm
from caddylock.spread import AsyncSpread

BUCKETS = [f"billing/sync/{n}" for n in range(64)]

customers = {"acme", "globex", "initech"}  # Keep this set current in every replica.


async def connect(customer: str, token: int) -> None:
    """Stand in for your work. It must report its errors, and retry until it is cancelled."""
    print(f"serving {customer} with token {token}")
    await asyncio.Event().wait()


def customers_of(bucket: str) -> set[str]:
    # Python's own hash would not do, because it differs in each process.
    return {c for c in customers if BUCKETS[zlib.crc32(c.encode()) % len(BUCKETS)] == bucket}


async def serve(term: AsyncTerm) -> None:
    """Serve a bucket until its customers change. The spread then calls this function again."""
    mine = customers_of(term.key)
    async with asyncio.TaskGroup() as group:
        tasks = [group.create_task(connect(customer, term.token)) for customer in mine]
        while term.held and customers_of(term.key) == mine:
            await asyncio.sleep(1)
        for task in tasks:
            task.cancel()


async def main() -> None:
    terminated = asyncio.Event()
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, terminated.set)
    async with Client.from_env() as locks:
        spread = AsyncSpread(locks, "billing/sync", BUCKETS)
        replica = spread.start(serve)
        replica.add_done_callback(lambda _: terminated.set())
        await terminated.wait()
        await spread.stop()
        await replica  # It raises if a refusal has ended the replica.


if __name__ == "__main__":
    asyncio.run(main())
