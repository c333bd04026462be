"""The program of relay.py, which also tells Prometheus when each shard last made progress.

METRICS_PORT sets the port to scrape. The guide to spreads has the alert.
"""

import os
import signal

from prometheus_client import Gauge, start_http_server
from relay import SHARDS, send_batch

from caddylock import Client
from caddylock.election import Term
from caddylock.spread import Spread

progress = Gauge("shard_progress_seconds", "Time of the last batch.", ["shard"])
for shard in SHARDS:
    progress.labels(shard)  # A shard that is never served needs a series too.


def relay(term: Term) -> None:
    while not term.ended.wait(0.25):
        send_batch(term)
        progress.labels(term.key).set_to_current_time()


if __name__ == "__main__":
    start_http_server(int(os.environ.get("METRICS_PORT", "8000")))
    with Client.from_env() as locks:
        spread = Spread(locks, "billing/outbox", SHARDS)
        signal.signal(signal.SIGTERM, lambda *_: spread.stop())
        spread.run(relay)
