"""The program of relay.py, which exits if a batch hangs. Let it restart after any exit.

A worker that hangs keeps its shard, because the client goes on renewing the lock. Only the end of
the process stops it. This program hands over its other shards first. The hung shard moves one lease
after the exit.

A message or a database that hangs every worker ends every replica. So give each call a timeout
first, and keep the watchdog for what those miss.
"""

import logging
import os
import signal
import threading

from relay import SHARDS, send_batch

from caddylock import Client
from caddylock.election import Term
from caddylock.spread import Spread

BATCH_SECONDS = 120.0  # A batch that takes longer counts as hung.
HANDOVER_SECONDS = 10.0  # The other shards have this long to finish their batches.


def serve(locks: Client) -> None:
    spread = Spread(locks, "billing/outbox", SHARDS)

    def give_up(shard: str) -> None:
        threading.Timer(HANDOVER_SECONDS, os._exit, [70]).start()
        logging.error("the work on %s hangs, so this replica exits", shard)
        spread.stop()

    def relay(term: Term) -> None:
        while not term.ended.wait(0.25):
            watchdog = threading.Timer(BATCH_SECONDS, give_up, [term.key])
            watchdog.start()
            try:
                send_batch(term)
            finally:
                watchdog.cancel()

    signal.signal(signal.SIGTERM, lambda *_: spread.stop())
    spread.run(relay)


if __name__ == "__main__":
    with Client.from_env() as locks:
        serve(locks)
