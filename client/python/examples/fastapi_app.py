"""Run "uvicorn fastapi_app:app" on several machines. One of them leads, and one exports."""

import asyncio
import logging
import os
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress

from fastapi import FastAPI, Request

from caddylock import ClientClosed, LockError, LockTimeout
from caddylock.aio import Client
from caddylock.election import AsyncElection, AsyncTerm


async def write_rows(key: str, token: int) -> None:
    """Stand in for real work. Once cancelled, it writes as many rows as KEY_FINAL_ROWS says."""

    async def write() -> None:
        print(f"writing {key} with token {token}", flush=True)
        await asyncio.sleep(0.25)

    try:
        for _ in range(240):
            await write()
    except asyncio.CancelledError:
        for _ in range(int(os.environ.get(f"{key.upper()}_FINAL_ROWS", "0"))):
            await write()
        raise


async def export_forever(locks: Client) -> None:
    while True:
        try:
            with suppress(LockTimeout):  # Another machine is exporting.
                async with locks.lock("export", wait=0, lease=10) as lock:
                    await write_rows("export", lock.token)
        except ClientClosed:
            return
        except LockError as error:
            logging.warning("the export failed: %s", error)
        await asyncio.sleep(1)


async def lead(term: AsyncTerm) -> None:
    while term.held:
        await write_rows("leader", term.token)


@asynccontextmanager
async def lifespan(app: FastAPI) -> AsyncIterator[dict[str, AsyncElection]]:
    locks = Client.from_env()
    election = AsyncElection(locks, "leader")
    election.start(lead)
    job = asyncio.create_task(export_forever(locks))
    try:
        yield {"election": election}
    finally:
        await election.stop()
        await locks.close()  # This cancels a running export, and waits for it.
        await asyncio.wait([job], timeout=1)


app = FastAPI(lifespan=lifespan)


@app.get("/leader")
async def leader(request: Request) -> str | None:
    holder = await request.state.election.leader()
    return holder.name if holder else None
