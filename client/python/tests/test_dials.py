"""The time that a dial may take, in virtual time."""

import asyncio
import socket
import threading

import pytest

from caddylock import Client, Unavailable, aio
from caddylock._io.channel import Channel
from stage import Stage

PAST_SILENT_NAME_SERVER = 5.01
LOOKUP_FAILED = "timed out looking up the host's name"


class SlowStage(Stage):
    """Each dial spends some time on its lookup, and then meets a server that is up or silent."""

    def __init__(self, lookup, *, silent=False, **options):
        self.lookup, self.silent = lookup, silent
        super().__init__(**options)

    def serve(self, connection):
        if connection.number or connection.error:
            super().serve(connection)
        else:
            connection.dial_time.looking_up = True
            self.core.timers.set(Lookup(self, connection), self.core.now + self.lookup)

    def block(self, seconds):
        """Play a turn of an event loop in which the program has a long step."""
        self.core.now += seconds
        self.advance(0)


class Lookup:
    def __init__(self, stage, connection):
        self.stage, self.connection = stage, connection

    def wake(self):
        self.connection.dial_time.looking_up = False
        if not self.stage.silent:
            Stage.serve(self.stage, self.connection)


def test_the_first_call_outlasts_a_slow_lookup():
    stage = SlowStage(PAST_SILENT_NAME_SERVER)
    acquire = stage.acquire()
    stage.advance(PAST_SILENT_NAME_SERVER)
    stage.reply("A 7 k")
    assert acquire.holds


def test_the_client_connects_after_a_slow_lookup_although_a_call_gives_up():
    stage = SlowStage(PAST_SILENT_NAME_SERVER, unavailable_after=0)
    acquire = stage.acquire()
    stage.advance(PAST_SILENT_NAME_SERVER)
    assert isinstance(acquire.error, Unavailable)
    assert stage.core.router.usable


@pytest.mark.parametrize(
    ("lookup", "options", "after", "text"),
    [
        (3600, {}, 8, LOOKUP_FAILED),
        (2, {}, 8, "no connection within 8 s"),
        (0.9, {}, 5, "no connection within 5 s"),
        (3600, {"dial_timeout": 5}, 5, LOOKUP_FAILED),
        (3600, {"unavailable_after": 5}, 5, LOOKUP_FAILED),
    ],
)
def test_only_a_slow_lookup_extends_only_the_default_times(lookup, options, after, text):
    stage = SlowStage(lookup, silent=True, **options)
    acquire = stage.acquire()
    stage.advance(after - 0.125)
    assert not acquire.ended
    stage.advance(0.125)
    assert text in str(acquire.error)


def test_a_dial_outlasts_long_steps_of_the_program_but_not_forever():
    stage = SlowStage(0, silent=True)
    dial = next(iter(stage.core.pool.connections))
    for _ in range(9):
        stage.block(4)
    assert not dial.error
    stage.block(4)
    assert dial.error == "no connection within 5 s"


def test_late_timers_do_not_add_up():
    stage = SlowStage(0, silent=True)
    dial = next(iter(stage.core.pool.connections))
    for _ in range(10):
        stage.block(dial.dial_time.slice_end - stage.core.now + 0.125)
    assert dial.error
    assert stage.core.now == 5.125


class SilentStage(Stage):
    """No dial gets an answer. The server accepts each after a time."""

    def __init__(self, accepts_after, **options):
        self.accepts_after = accepts_after
        super().__init__(**options)

    def serve(self, connection):
        if not connection.error:
            self.dials.append(self.core.now)
            self.core.timers.set(Acceptance(connection), self.core.now + self.accepts_after)


class Acceptance:
    def __init__(self, connection):
        self.connection = connection

    def wake(self):
        self.connection.dial_time.accepted = True


@pytest.mark.parametrize(("accepts_after", "later_dials"), [(0, 3), (4, 18), (3600, 18)])
def test_only_a_round_that_the_server_had_time_to_answer_ends_the_spares(
    accepts_after, later_dials
):
    stage = SilentStage(accepts_after, unavailable_after=60)
    stage.acquire()
    stage.advance(4.9)
    assert len(stage.dials) == 6
    stage.advance(15)
    assert len(stage.dials) == 6 + later_dials


def test_a_dial_that_the_server_closes_while_the_program_is_blocked_is_not_unanswered():
    stage = SilentStage(0, unavailable_after=60)
    stage.acquire()
    dials = list(stage.core.pool.connections)
    stage.core.now += 11
    stage.advance(0)
    for dial in dials:
        dial.close("the server closed the connection")
    stage.dials.clear()
    stage.advance(4.9)
    assert len(stage.dials) == 6


def test_the_first_call_gets_spares_after_the_unanswered_rounds_of_an_idle_client():
    stage = SilentStage(0, unavailable_after=60)
    stage.advance(10.5)
    assert len(stage.core.pool.connections) == 1
    stage.acquire()
    stage.advance(4.4)
    assert len(stage.core.pool.connections) == 6
    stage.advance(2)
    assert len(stage.core.pool.connections) == 1


def test_calls_fail_after_five_seconds_while_a_link_stands_aside():
    stage = SilentStage(0)
    for _ in range(30):
        stage.advance(0.75)
        acquire = stage.acquire()
        stage.advance(5.25)
        assert isinstance(acquire.error, Unavailable)


def test_an_error_names_a_lookup_that_hangs(monkeypatch):
    done = threading.Event()

    def hang(*_, **__):
        done.wait()
        raise socket.gaierror("unknown")

    monkeypatch.setattr(socket, "getaddrinfo", hang)
    with Client("lock.test", dial_timeout=0.05, unavailable_after=0) as locks:
        with pytest.raises(Unavailable, match=LOOKUP_FAILED):
            locks.query("k")
    done.set()


@pytest.mark.parametrize("kind", ["threads", "asyncio"])
@pytest.mark.parametrize(
    ("owner", "name"), [(socket, "getaddrinfo"), (Channel, "_connect"), (Channel, "_establish")]
)
def test_an_error_names_the_exception_that_ends_a_dial_and_advises_no_longer_wait(
    address: str, monkeypatch: pytest.MonkeyPatch, kind: str, owner: object, name: str
) -> None:
    def forbid(*_: object, **__: object) -> None:
        raise RuntimeError("not in this test")

    async def query_in_a_loop() -> None:
        asyncio.get_running_loop().set_exception_handler(lambda *_: None)
        async with aio.Client(address, unavailable_after=0) as locks:
            await locks.query("k")

    def query() -> None:
        with Client(address, unavailable_after=0) as locks:
            locks.query("k")

    if owner is socket:
        address = address.replace("127.0.0.1", "localhost")
    monkeypatch.setattr(owner, name, forbid)
    with pytest.raises(Unavailable, match=r"an exception .*: RuntimeError: not in this test$"):
        query() if kind == "threads" else asyncio.run(query_in_a_loop())
