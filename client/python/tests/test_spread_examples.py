"""The programs in examples/spread. Go's test/docs runs their work through handovers and a cut."""

import subprocess
import sys
import textwrap
from collections.abc import Generator
from contextlib import contextmanager
from pathlib import Path

import pytest

from caddylock import Client
from support import PATIENCE, PROJECT, environment, run_program, until

EXAMPLES = PROJECT / "examples/spread"
FIND_EXAMPLES = f"import sys; sys.path.insert(0, {str(EXAMPLES)!r})"


@contextmanager
def replica(address: str, log: Path, *arguments: str) -> Generator[subprocess.Popen[bytes]]:
    """Run Python among the examples. The client has the name of the log's file."""
    variables = environment(address) | {"LOCK_NAME": log.name}
    with (
        log.open("w") as output,
        subprocess.Popen(
            [sys.executable, *arguments], cwd=EXAMPLES, env=variables, stdout=output, stderr=output
        ) as process,
    ):
        try:
            yield process
        finally:
            process.kill()


def holders(locks: Client) -> list[str]:
    """Return the name of each shard's holder, or "" if it is free."""
    found = (locks.holder(f"billing/outbox/{n}") for n in range(16))
    return [holder.name.partition("@")[0] if holder else "" for holder in found]


def test_both_relays_divide_the_shards_and_hand_them_over_on_sigterm(
    address: str, rival: Client, tmp_path: Path
) -> None:
    red_log, blue_log = tmp_path / "red", tmp_path / "blue"
    with (
        replica(address, red_log, "relay.py") as red,
        replica(address, blue_log, "relay_asyncio.py") as blue,
    ):
        until(lambda: sorted(holders(rival)) == 8 * ["blue"] + 8 * ["red"])
        until(lambda: all("sending a of" in log.read_text() for log in (red_log, blue_log)))
        red.terminate()
        until(lambda: holders(rival) == 16 * ["blue"])
        blue.terminate()
        assert (red.wait(PATIENCE), blue.wait(PATIENCE), holders(rival)) == (0, 0, 16 * [""])


def test_the_gauge_is_zero_until_a_batch_succeeds_even_an_empty_one() -> None:
    program = """
        import time
        import outbox
        from prometheus_client import REGISTRY
        from caddylock.spread import Spread
        from caddylock.testing import FakeServer
        from relay_progress import SHARDS, relay
        from support import until

        def progress(shard):
            return REGISTRY.get_sample_value("shard_progress_seconds", {"shard": shard})

        def next_batch(shard):
            if shard == failing:
                raise OSError("the database is down")
            return []

        empty, failing, unserved = SHARDS[:3]
        outbox.next_batch, errors, begun = next_batch, [], time.time()
        with FakeServer().client() as locks:
            spread = Spread(locks, "g", [empty, failing], on_error=errors.append)
            spread.start(relay)
            until(lambda: errors and progress(empty))
            spread.stop()
        print(begun <= progress(empty) <= time.time(), progress(failing), progress(unserved))
    """
    assert run_program("", FIND_EXAMPLES, program) == "True 0.0 0.0\n"


def test_the_watchdog_hands_over_the_other_shards_and_then_exits(
    address: str, rival: Client, tmp_path: Path
) -> None:
    # The test fires both timers, so that their order does not depend on the machine's speed.
    program = """
        import sys, threading
        from pathlib import Path
        import outbox, relay_watchdog
        from caddylock import Client
        from support import until

        class Timer(threading.Timer):
            def start(self):
                timers.append(self)

        def next_batch(shard):
            if shard == "billing/outbox/3":
                hung.set()
                threading.Event().wait()
            served.add(shard)
            return []

        def play():
            hung.wait()
            until(lambda: len(served) == 15)
            [watchdog] = [t for t in timers if t.args == ["billing/outbox/3"]]
            threading.Thread(target=watchdog.function, args=watchdog.args).start()
            until(exit_file.exists)
            # The watchdog of each batch that has ended is cancelled.
            _, exit_timer = [t for t in timers if not t.finished.is_set()]
            exit_timer.function(*exit_timer.args)

        timers, served, hung, exit_file = [], set(), threading.Event(), Path(sys.argv[1])
        threading.Timer, outbox.next_batch = Timer, next_batch
        threading.Thread(target=play).start()
        relay_watchdog.serve(Client.from_env())
    """
    log, exit_file = tmp_path / "red", tmp_path / "exit"
    only_the_hung_shard = 3 * [""] + ["red"] + 12 * [""]
    with replica(address, log, "-c", textwrap.dedent(program), str(exit_file)) as red:
        until(lambda: "the work on billing/outbox/3 hangs" in log.read_text())
        until(lambda: holders(rival) == only_the_hung_shard)
        exit_file.touch()
        assert (red.wait(PATIENCE), holders(rival)) == (70, only_the_hung_shard)


@pytest.mark.skipif(sys.version_info < (3, 11), reason="the example needs TaskGroup")
def test_a_change_of_customers_reconnects_only_their_buckets() -> None:
    program = """
        import asyncio, os, signal
        import buckets
        from caddylock.testing import FakeServer

        async def connect(customer, token):
            connected.append(customer)
            begun.append(customer)
            assert connected.count(customer) == 1
            try:
                await asyncio.Event().wait()
            finally:
                await asyncio.sleep(0.01)  # The bucket must wait for this.
                connected.remove(customer)

        async def serving(customers):
            buckets.customers = customers
            while set(connected) != customers:
                await asyncio.sleep(0.01)

        async def main():
            replica = asyncio.create_task(buckets.main())
            await serving({"acme", "globex", "initech"})
            await serving({"acme", "globex", neighbour})
            os.kill(os.getpid(), signal.SIGTERM)
            await replica

        buckets.customers = {"acme", *map(str, range(1000))}
        [shared] = [c for c in map(buckets.customers_of, buckets.BUCKETS) if "acme" in c]
        neighbour = min(shared - {"acme"})
        buckets.connect, connected, begun = connect, [], []
        server = FakeServer().install()
        asyncio.run(main())
        server.close()
        print(connected, [begun.count(c) for c in ("acme", "globex", "initech", neighbour)])
    """
    assert run_program("", FIND_EXAMPLES, program) == "[] [2, 1, 1, 1]\n"
