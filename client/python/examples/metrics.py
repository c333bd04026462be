"""Keeps a histogram of the waits for locks. It needs prometheus-client."""

from prometheus_client import Histogram, generate_latest

from caddylock import Client, Event

# The key is no label, because each key would add its own series.
WAITS = Histogram(
    "lock_wait_seconds", "Waits for locks", ["result"], buckets=[0.001, 0.01, 0.1, 1, 10, 60, 600]
)


def record(event: Event) -> None:
    if event.kind == "acquire":
        result = type(event.error).__name__ if event.error else "granted"
        WAITS.labels(result).observe(event.duration)


if __name__ == "__main__":
    with Client.from_env(hook=record) as locks, locks.lock("billing/report"):
        print(generate_latest().decode())
