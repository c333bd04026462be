"""Threads count under a lock, a block fails, and a scheduled job runs once."""

import time
from concurrent.futures import ThreadPoolExecutor

from caddylock import Client, LockTimeout

locks = Client.from_env()
counts = {"a": 0}


@locks.locked("counters/{name}")
def count(name):
    before = counts[name]
    time.sleep(0.001)
    counts[name] = before + 1


with ThreadPoolExecutor(4) as threads:
    list(threads.map(count, "a" * 40))
print("count", counts["a"])

try:
    with locks.lock("job"), locks.lock("job", wait=0.1):
        print("entered twice")
except LockTimeout:
    print("timed out")

for _ in range(2):
    with locks.try_lock("job", at_least=300) as lock:
        print("ran" if lock else "skipped")

# > count 40
# > timed out
# > ran
# > skipped
