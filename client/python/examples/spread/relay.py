"""Run this program on several machines. They divide 16 shards evenly, until they get SIGTERM."""

import signal

import outbox

from caddylock import Client
from caddylock.election import Term
from caddylock.spread import Spread

SHARDS = [f"billing/outbox/{n}" for n in range(16)]


def send_batch(term: Term) -> None:
    batch = outbox.next_batch(term.key)
    for message in batch:
        term.check_lock()  # It raises after a loss, but not at a handover.
        outbox.send(message, term.token)
    outbox.mark_sent(batch, term.token)


def relay(term: Term) -> None:
    while not term.ended.wait(0.25):
        send_batch(term)


if __name__ == "__main__":
    with Client.from_env() as locks:
        spread = Spread(locks, "billing/outbox", SHARDS)
        signal.signal(signal.SIGTERM, lambda *_: spread.stop())
        spread.run(relay)
