"""Runs the loads that test/bench asks for, through this client and through redis-py's Lock.

It lists its libraries, and then answers each line "INDEX CALLERS MILLISECONDS" of its input.
"""

import asyncio
import os
import sys
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from itertools import count

import redis
import redis.asyncio

import caddylock
import caddylock.aio

# test/bench/blocks.go explains these values.
PLACES = 8
AT_LEAST = 0.02

MEMBERS = [f"gpu/{n}" for n in range(PLACES)]
RUNS = count()

Load = Callable[[list[str], float], tuple[int, float]]


def run_threads(lock, keys, seconds):
    began = []
    barrier = threading.Barrier(len(keys), lambda: began.append(time.monotonic()))

    def work(key):
        barrier.wait()
        pairs = 0
        while not pairs or time.monotonic() < began[0] + seconds:
            with lock(key):
                pairs += 1
        return pairs

    with ThreadPoolExecutor(len(keys)) as pool:
        return sum(pool.map(work, keys)), time.monotonic() - began[0]


def run_tasks(loop, lock, keys, seconds):
    began = time.monotonic()

    async def work(key):
        pairs = 0
        while not pairs or time.monotonic() < began + seconds:
            async with lock(key):
                pairs += 1
        return pairs

    tasks = [loop.create_task(work(key)) for key in keys]
    return sum(loop.run_until_complete(asyncio.gather(*tasks))), time.monotonic() - began


def libraries(loop):
    """Yield the API, the name and the load of each library."""
    yield "threads", "caddylock", partial(run_threads, caddylock.Client.from_env().lock)
    yield "asyncio", "caddylock", partial(run_tasks, loop, caddylock.aio.Client.from_env().lock)
    if address := os.environ.get("REDIS_ADDR"):
        name, url = f"redis-py {redis.__version__} Lock", f"redis://{address}"
        lock = partial(redis.from_url(url).lock, timeout=30)
        yield "threads", name, partial(run_threads, lock)
        lock = partial(redis.asyncio.from_url(url).lock, timeout=30)
        yield "asyncio", name, partial(run_tasks, loop, lock)


def kinds(
    connect: Callable[[], caddylock.Client | caddylock.aio.Client],
) -> dict[str, Callable[[str], object]]:
    """Return a function for each kind of lock, which makes the context manager of one block.

    Each kind has its own client, so that it does not inherit connections that another has broken.
    """
    plain, semaphore, pool, schedule = (connect() for _ in range(4))
    return {
        "a plain lock": plain.lock,
        "a semaphore": lambda _: semaphore.lock("slots", limit=PLACES),
        "a pool": lambda _: pool.lock_any(MEMBERS),
        "a schedule": lambda _: schedule.lock(f"job/{next(RUNS)}", wait=0, at_least=AT_LEAST),
    }


def blocks(loop: asyncio.AbstractEventLoop) -> Iterator[tuple[str, str, Load]]:
    """Yield the API, the name and the load of each kind of lock."""
    for name, lock in kinds(caddylock.Client.from_env).items():
        yield "threads", name, partial(run_threads, lock)
    for name, lock in kinds(caddylock.aio.Client.from_env).items():
        yield "asyncio", name, partial(run_tasks, loop, lock)


def say(*fields):
    print("bench", *fields, sep="\t", flush=True)


def main():
    if not os.environ.get("LOCK_ADDR"):
        sys.exit("LOCK_ADDR is not set; run: go run -C test/bench . -run libraries")
    loads = []
    offered = blocks if os.environ.get("BENCH_LOADS") == "blocks" else libraries
    for api, name, load in offered(asyncio.new_event_loop()):
        say("library", f"Python {sys.version_info.major}.{sys.version_info.minor}, {api}", name)
        loads.append(load)
    say("ready")
    for line in sys.stdin:
        index, callers, milliseconds = map(int, line.split())
        say(*loads[index]([f"bench/{n}" for n in range(callers)], milliseconds / 1000))


if __name__ == "__main__":
    main()
