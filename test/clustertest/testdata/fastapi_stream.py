"""Serves the stream of a manual page behind a middleware, and calls it: python3 -c THIS PAGE_TEXT."""

import asyncio
import gc
import re
import socket
import sys
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import suppress
from typing import Any

import httpx
import uvicorn
from fastapi import Request, Response

from caddylock import Client

KEY = "billing/gpu"
PATIENCE = 60

# An idle process collects no garbage, so the release must not depend on that.
gc.disable()

rival = Client.from_env()
# For each stream that has ended, the tokens that held the key at its words and at its cleanup.
streams: list[set[int | None]] = []
finish = asyncio.Event()


async def generate() -> AsyncIterator[str]:
    """Never await, like a source that computes. A cancellation then arrives outside the generator."""
    tokens = set()
    try:
        while not finish.is_set():
            tokens.add(rival.query(KEY).token)
            yield "word\n"
        yield "end\n"
    finally:
        tokens.add(rival.query(KEY).token)
        streams.append(tokens)


page: dict[str, Any] = {"generate": generate}
exec(re.findall(r"```python\n(.*?)```", sys.argv[1], re.DOTALL)[0], page)


@page["app"].middleware("http")
async def log(request: Request, call_next: Callable[[Request], Awaitable[Response]]) -> Response:
    print(request.url)
    return await call_next(request)


async def until(what: str, condition: Callable[[], object]) -> None:
    for _ in range(PATIENCE * 100):
        if condition():
            return
        await asyncio.sleep(0.01)
    raise AssertionError(f"timed out waiting until {what}")


async def caller_leaves_the_stream(caller: httpx.AsyncClient) -> None:
    async with caller.stream("GET", "/chat") as response:
        words = response.aiter_lines()
        await anext(words)
        token = rival.holder(KEY).token
    await until("the key is free", lambda: not rival.holder(KEY))
    assert streams.pop() == {token}


async def caller_leaves_the_queue(caller: httpx.AsyncClient) -> None:
    with rival.lock(KEY):
        call = asyncio.create_task(caller.get("/chat"))
        await until("the caller waits", lambda: rival.query(KEY).waiters == 1)
        call.cancel()
        await until("the queue is empty", lambda: rival.query(KEY).waiters == 0)
    assert not streams


async def loss_stops_the_stream(caller: httpx.AsyncClient) -> None:
    async with caller.stream("GET", "/chat") as response:
        rival.release(KEY, rival.query(KEY).token)
        with suppress(httpx.RemoteProtocolError):
            await asyncio.wait_for(response.aread(), PATIENCE)
    assert streams.pop()


async def caller_reads_to_the_end(caller: httpx.AsyncClient) -> None:
    async with caller.stream("GET", "/chat") as response:
        token = rival.holder(KEY).token
        finish.set()
        assert (await response.aread()).endswith(b"end\n")
    await until("the key is free", lambda: not rival.holder(KEY))
    assert streams.pop() == {token}


async def main() -> None:
    listener = socket.create_server(("127.0.0.1", 0))
    server = uvicorn.Server(uvicorn.Config(page["app"]))
    serving = asyncio.create_task(server.serve([listener]))
    url = f"http://127.0.0.1:{listener.getsockname()[1]}"
    async with httpx.AsyncClient(base_url=url, timeout=PATIENCE) as caller:
        await caller_leaves_the_stream(caller)
        await caller_leaves_the_queue(caller)
        await loss_stops_the_stream(caller)
        await caller_reads_to_the_end(caller)
    server.should_exit = True
    await serving


asyncio.run(main())
