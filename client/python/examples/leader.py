"""Run this program on several machines. One of them leads, until it gets SIGTERM."""

import signal

from caddylock import Client
from caddylock.election import Election, Term


def lead(term: Term) -> None:
    while not term.ended.wait(0.25):
        print(f"leading with token {term.token}")


with Client.from_env() as locks:
    election = Election(locks, "billing/scheduler")
    signal.signal(signal.SIGTERM, lambda *_: election.stop())
    election.run(lead)
