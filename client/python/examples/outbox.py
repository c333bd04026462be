"""Run this program on several machines. They divide 16 shards evenly, until they get SIGTERM."""

import signal
from concurrent.futures import ThreadPoolExecutor

from caddylock import Client
from caddylock.election import Term
from caddylock.spread import Spread


def send(term: Term, message: str) -> None:
    if term.held:  # The term may have ended while this message waited for a thread.
        print(f"sending {message} of {term.key} with token {term.token}")


def relay(term: Term) -> None:
    with ThreadPoolExecutor(2) as pool:  # Leaving the block waits for its threads.
        while not term.ended.wait(0.25):
            list(pool.map(lambda message: send(term, message), ["a", "b", "c"]))


with Client.from_env() as locks:
    shards = [f"billing/outbox/{n}" for n in range(16)]
    spread = Spread(locks, "billing/outbox", shards)
    signal.signal(signal.SIGTERM, lambda *_: spread.stop())
    spread.run(relay)
