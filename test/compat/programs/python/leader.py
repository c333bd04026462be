"""A leader is stopped, and its successor takes over."""

import threading

from caddylock import Client
from caddylock.election import Election

leading = threading.Event()


def lead(term):
    leading.set()
    term.ended.wait()
    print("stepping down")


with Client.from_env() as locks:
    election = Election(locks, "leader")
    election.start(lead)
    leading.wait()
    election.stop()
    with locks.lock("leader", wait=3):
        print("taken over")

# > stepping down
# > taken over
