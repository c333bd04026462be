import asyncio
import sys
from contextlib import closing
from types import SimpleNamespace

from caddylock.aio import Client
from caddylock.election import AsyncTerm
from caddylock.spread import AsyncSpread


async def call(*words: object) -> list[str]:
    reader, writer = await asyncio.open_connection(*sys.argv[1].split(":"))
    with closing(writer):
        writer.write(" ".join(map(str, words)).encode() + b"\n")
        return (await reader.read()).decode().split()


sys.modules["aio_outbox"] = SimpleNamespace(
    next_batch=lambda shard: call("next", shard),
    send=lambda message, token: call("send", token, message),
    mark_sent=lambda batch, token: call("mark", token, *batch),
)
tasks = []  # The event loop does not keep them alive.
__name__ = "relay"  # The form must not start its own replica.

# FORM


async def report_end(term: AsyncTerm) -> None:
    while term.held:
        await asyncio.sleep(0.05)
    await call("ended", term.token)


async def work(term: AsyncTerm) -> None:
    tasks.append(asyncio.create_task(report_end(term)))
    try:
        await relay(term)
    finally:
        tasks.append(asyncio.create_task(call("returned", term.token)))


async def obey() -> None:
    spreads = []
    while line := await asyncio.to_thread(sys.stdin.readline):
        command, *arguments = line.split()
        if command == "stop":
            tasks.append(asyncio.create_task(spreads.pop(0).stop()))
        else:
            locks, lease = Client(arguments[0]), int(arguments[1])
            spreads.append(AsyncSpread(locks, "g", ["a", "b"], lease=lease, interval=0.1))
            spreads[-1].start(work)


asyncio.run(obey())
