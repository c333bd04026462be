"""Replicas of a spread on the fake server, with one interface for threads and asyncio."""

import asyncio
import queue
import threading
from concurrent.futures import Future
from contextlib import suppress
from typing import Any

from caddylock._core import wire
from caddylock._fake_claims import Peer
from caddylock.election import AsyncTerm, Term
from caddylock.spread import AsyncSpread, Spread, _membership_key
from caddylock.testing import FakeServer
from support import PATIENCE, until

BRIEF = 0.002


def membership(*keys: str) -> str:
    """Return the key with which the replicas of a list join the group "g"."""
    return _membership_key("g", [key.encode() for key in keys])


class Job:
    """One call of the work. It ends when it is told to stop, or if it is stubborn, at `finish`."""

    def __init__(self, term: Term | AsyncTerm) -> None:
        self.term = term
        self.told = 0
        self.ended = False
        self.endings: queue.SimpleQueue[Exception | None] = queue.SimpleQueue()

    def finish(self, error: Exception | None = None) -> None:
        self.endings.put(error)


class Replica:
    """Calls `run` in a thread. With asyncio, that thread has the event loop."""

    def __init__(self, group: "Group", keys: list[str], stubborn: bool, **options: Any) -> None:
        self.jobs: list[Job] = []
        self.errors: list[Exception] = []
        self.outcome: Future[None] = Future()
        self.stubborn = stubborn
        self._stop_is_due = False
        options = {"interval": BRIEF, "on_error": self.errors.append, **options}
        if group.kind == "threads":
            self.spread = Spread(group.server.client(), "g", keys, **options)
        else:
            self.spread = AsyncSpread(group.server.aio_client(), "g", keys, **options)
        threading.Thread(target=self._run, daemon=True).start()

    def _run(self) -> None:
        try:
            if isinstance(self.spread, Spread):
                self.spread.run(self._work)
            else:
                asyncio.run(self._run_in_loop())
            self.outcome.set_result(None)
        except BaseException as error:
            self.outcome.set_exception(error)

    async def _run_in_loop(self) -> None:
        self._stopper = asyncio.create_task(self._stop_when_due())
        await self.spread.run(self._work_in_loop)

    async def _stop_when_due(self) -> None:
        # The loop closes as soon as the replica ends, so another thread cannot safely call into it.
        while not self._stop_is_due:
            await asyncio.sleep(BRIEF)
        await self.spread.stop()

    def _work(self, term: Term) -> None:
        self.jobs.append(job := Job(term))
        while job.endings.empty() and (self.stubborn or not job.told):
            job.told = int(term.ended.is_set())
            threading.Event().wait(BRIEF)
        self._end(job)

    async def _work_in_loop(self, term: AsyncTerm) -> None:
        self.jobs.append(job := Job(term))
        while job.endings.empty() and (self.stubborn or not job.told):
            try:
                await asyncio.sleep(BRIEF)
            except asyncio.CancelledError:
                job.told += 1
        self._end(job)
        if job.told:
            raise asyncio.CancelledError

    def _end(self, job: Job) -> None:
        job.ended = True
        with suppress(queue.Empty):
            if error := job.endings.get_nowait():
                raise error

    def running(self) -> list[Job]:
        return [job for job in self.jobs if not job.ended]

    def working_on(self, count: int) -> list[Job]:
        """Wait for that many running jobs, and return them by their tokens."""
        until(lambda: len(self.running()) == count)
        return sorted(self.running(), key=lambda job: job.term.token)

    def begin_stop(self) -> None:
        if isinstance(self.spread, Spread):
            threading.Thread(target=self.spread.stop).start()
        else:
            self._stop_is_due = True

    def stop(self) -> None:
        self.stubborn = False
        self.begin_stop()
        self.outcome.exception(PATIENCE)


class Group:
    """A fake server that records its requests, and whose answers to polls a test can replace."""

    def __init__(self, kind: str) -> None:
        self.kind = kind
        self.server = FakeServer()
        self.rival = self.server.client()
        self.replicas: list[Replica] = []
        self.requests: list[bytes] = []
        self.answer_to_polls: bytes | None = None  # It is b"" for silence.
        self._execute, self.server._table.execute = self.server._table.execute, self._intercept

    def _intercept(self, peer: Peer, line: bytes) -> None:
        self.requests.append(line)
        if self.answer_to_polls is None or b"rank" not in wire.facts(line):
            self._execute(peer, line)
        elif self.answer_to_polls:
            tag, key = line[2:].partition(b"+")[0], line.split()[-1]
            self.server._table._reply(peer, tag, self.answer_to_polls, key)

    def join(self, keys: list[str], stubborn: bool = False, **options: Any) -> Replica:
        self.replicas.append(replica := Replica(self, keys, stubborn, **options))
        return replica

    def count(self, part: bytes) -> int:
        return sum(part in line for line in self.requests.copy())

    def await_polls(self) -> None:
        """Wait until a lone replica has acted on several polls that began after this call."""
        wanted = self.count(b"+rank=") + 5
        until(lambda: self.count(b"+rank=") >= wanted)

    def outcome_of(self, job: Job) -> str:
        """Wait for the release of a job's key, and return the outcome that it names."""

        def releases() -> list[bytes]:
            token = b" %d " % job.term.token
            return [line for line in self.requests.copy() if line[:1] == b"R" and token in line]

        until(releases)
        return wire.facts(releases()[0])[b"outcome"].decode()
