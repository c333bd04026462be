"""The stand-in of outbox.py, for asyncio."""

import outbox


async def next_batch(shard: str) -> list[str]:
    return outbox.next_batch(shard)


async def send(message: str, token: int) -> None:
    outbox.send(message, token)


async def mark_sent(batch: list[str], token: int) -> None:
    outbox.mark_sent(batch, token)
