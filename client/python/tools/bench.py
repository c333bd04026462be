"""Compares acquire + release with redis-py's Lock. BENCH_SECONDS is the total measuring time."""

import asyncio
import multiprocessing
import os
import resource
import socket
import subprocess
import sys
import threading
import time
from concurrent.futures import ProcessPoolExecutor, ThreadPoolExecutor
from contextlib import contextmanager
from functools import partial
from statistics import median

import redis
import redis.asyncio

import caddylock
import caddylock.aio
from lockserver import lockserver

ROUNDS = 5
WAITERS = 1000
TOTAL = float(os.environ.get("BENCH_SECONDS", 40))
IDLE = TOTAL / 8
ROUND = (TOTAL - 2 * IDLE) / (8 * (ROUNDS + 1))


@contextmanager
def redis_server():
    with socket.create_server(("127.0.0.1", 0)) as probe:
        port = probe.getsockname()[1]
    command = ["redis-server", "--bind", "127.0.0.1", "--port", str(port), "--save", ""]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as server:
        try:
            if not any("Ready to accept" in line for line in server.stdout):
                raise RuntimeError("redis-server did not start")
            yield port
        finally:
            server.terminate()


def rate_of_threads(lock, callers):
    began = []
    barrier = threading.Barrier(callers, lambda: began.append(time.monotonic()))

    def work(key):
        barrier.wait()
        pairs = 0
        while not pairs or time.monotonic() < began[0] + ROUND:
            with lock(key):
                pairs += 1
        return pairs

    with ThreadPoolExecutor(callers) as pool:
        return sum(pool.map(work, map(str, range(callers)))) / (time.monotonic() - began[0])


async def rate_of_tasks(lock, callers):
    began = time.monotonic()

    async def work(key):
        pairs = 0
        while not pairs or time.monotonic() < began + ROUND:
            async with lock(key):
                pairs += 1
        return pairs

    counts = await asyncio.gather(*map(work, map(str, range(callers))))
    return sum(counts) / (time.monotonic() - began)


def compare(api, rate, ours, theirs):
    locks = partial(ours.lock, lease=30), partial(theirs.lock, timeout=30)
    for callers in (1, 64):
        _warm_up, *rounds = ([rate(lock, callers) for lock in locks] for _ in range(ROUNDS + 1))
        a, b = map(median, zip(*rounds, strict=True))
        print(f"{api:8}{callers:8}{a:11,.0f}{b:10,.0f}{a / b:7.2f}", flush=True)


def peak_memory():
    unit = 1 if sys.platform == "darwin" else 1024
    return resource.getrusage(resource.RUSAGE_SELF).ru_maxrss * unit


async def measure_waiting(api, address):
    with ThreadPoolExecutor(WAITERS) as pool, caddylock.Client(address) as locks:
        async with caddylock.aio.Client(address) as aio_locks:
            locks.acquire(api)
            memory = peak_memory()
            if api == "threads":
                calls = [
                    asyncio.wrap_future(pool.submit(locks.acquire, api)) for _ in range(WAITERS)
                ]
            else:
                calls = [aio_locks.acquire(api) for _ in range(WAITERS)]
            ended = asyncio.gather(*calls, return_exceptions=True)
            deadline = time.monotonic() + 30
            while locks.query(api).waiters < WAITERS:
                assert time.monotonic() < deadline, "the acquires did not queue"
                await asyncio.sleep(0.05)
            used = time.process_time()
            await asyncio.sleep(IDLE)
            used, memory = time.process_time() - used, peak_memory() - memory
    await ended
    return f"{used * 1000:.1f} ms of processor time in {IDLE:g} s, {memory / 2**20:.1f} MiB"


def waiting(api, address):
    return asyncio.run(measure_waiting(api, address))


def main():
    print(f"Python {sys.version.split()[0]}, redis-py {redis.__version__} with hiredis")
    with lockserver() as address, redis_server() as port:
        for api in ("threads", "asyncio"):  # Each needs a fresh process for its peak memory.
            with ProcessPoolExecutor(1, multiprocessing.get_context("spawn")) as pool:
                cost = pool.submit(waiting, api, address).result()
            print(f"{WAITERS:,} waiting acquires, {api}: {cost}")
        print(f"pairs per second, median of {ROUNDS} rounds")
        print("API      callers  caddylock  redis-py  ratio")
        with caddylock.Client(address) as ours, redis.Redis(host="127.0.0.1", port=port) as theirs:
            compare("threads", rate_of_threads, ours, theirs)
        loop = asyncio.new_event_loop()
        ours, theirs = (
            caddylock.aio.Client(address),
            redis.asyncio.Redis(host="127.0.0.1", port=port),
        )
        compare("asyncio", lambda *a: loop.run_until_complete(rate_of_tasks(*a)), ours, theirs)
        loop.run_until_complete(theirs.aclose())
        loop.close()


if __name__ == "__main__":
    main()
