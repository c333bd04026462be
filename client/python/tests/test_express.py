"""The shortcut for plain requests must change nothing but the speed."""

import itertools

import pytest

from caddylock._arguments import Members, Terms
from caddylock._core.acquire import Acquire
from caddylock._core.caller import Caller
from caddylock._core.members import AcquireMembers
from caddylock._core.operation import Group
from caddylock._core.release import ReleaseHold
from stage import Stage


class ExpressStage(Stage):
    def start(self, operation):
        self.core.express.start(operation)
        self.advance(0)
        return operation


def post(stage, step):
    stage.core.express.enrol()
    step()


def acquire_in(stage: Stage, thread: int, **options: object) -> Acquire:
    caller = Caller(None, None, thread, None)
    return stage.start(Acquire(stage.core.holds, caller, b"k", Terms(options)))


def release(stage, acquire):
    return [stage.start(ReleaseHold(hold)) for hold in acquire.holds]


def cancel(stage, acquire):
    if any(hold.fate for hold in acquire.holds):  # The caller has gone on to its release.
        return []
    return [stage.start(Group(stage.core, acquire.withdraw))]


def release_after(change):
    """Return an event whose change no timer has noticed when the release starts."""

    def event(stage, acquire):
        for hold in acquire.holds:
            if not hold.fate:
                change(hold)
        return release(stage, acquire)

    return event


PAIR = [lambda stage, _: stage.reply("A 7 k"), release, lambda stage, _: stage.reply("R 7 k")]
EVENTS = {
    "nothing": lambda *_: None,
    "a short silence": lambda stage, _: stage.advance(0.05),
    "a late reply": lambda stage, _: stage.advance(2),
    "a due renewal": lambda stage, _: stage.advance(11),
    "a pause beyond the lease": lambda stage, _: setattr(stage.core, "now", 31),
    "a broken connection": lambda stage, _: stage.sent[-1][0].close("broken"),
    "a notice": lambda stage, _: stage.sent[-1][0].receive(b"M b:7301 2\n"),
    "a timeout": lambda stage, _: stage.reply("T k"),
    "a refusal of the release": lambda stage, _: stage.reply("E R not-held k"),
    "a grant of another key": lambda stage, _: stage.reply("A 8 other"),
    "a grant without a token": lambda stage, _: stage.reply("A -8 k"),
    "a repeated grant": lambda stage, _: stage.reply("A 7 k", to=0),
    "a second acquire": lambda stage, _: [stage.acquire()],
    "an acquire of another thread": lambda stage, _: [acquire_in(stage, 2, limit=2)],
    "a release": release,
    "a release after the lease": release_after(lambda hold: setattr(hold.core, "now", 31)),
    "a release after a detach": release_after(lambda hold: setattr(hold, "fate", "detached")),
    "a release after an interrupt": release_after(
        lambda hold: setattr(hold.caller, "interrupted_at", 0)
    ),
    "a cancellation": cancel,
    "a close": lambda stage, _: post(stage, stage.core.close),
    "an interrupted step": lambda stage, _: stage.core.recover(),
    "a new ID": lambda stage, _: post(stage, stage.core.become_new_client),
}
OPTIONS = [{}, {"wait": 0}, {"wait": 4, "limit": 2}, {"renew": False}, {"at_least": 60}]


def story(stage, steps, options, begin=Stage.acquire):
    """Return what the server and the caller see after each step."""
    acquire = begin(stage, **options)
    operations, holds, seen = [acquire], [], []
    for step in [*steps, lambda *_: stage.advance(40)]:
        operations += step(stage, acquire) or []
        stage.advance(0)
        holds += acquire.holds
        seen += [[(connection.number, line) for connection, line in stage.sent]]
        seen += [(operation.reported, repr(operation.error)) for operation in operations]
        seen += [(hold.ending_at(stage.core.now), hold.deadline) for hold in holds]
    return seen


@pytest.mark.parametrize("event", EVENTS)
def test_an_event_at_any_point_has_its_ordinary_effect(event, monkeypatch):
    monkeypatch.setattr("caddylock._core.timers._random.uniform", lambda *_: 1)
    for options, position in itertools.product(OPTIONS, range(len(PAIR) + 1)):
        for rest in PAIR[position:], []:
            steps = [*PAIR[:position], EVENTS[event], *rest]
            expected = story(Stage(), steps, options)
            assert story(ExpressStage(), steps, options) == expected, (options, position)


def begin_job(stage: Stage, **options: object) -> AcquireMembers:
    """Acquire a member of a pool for a block that succeeds."""
    caller = Caller(None, None, None, None)
    caller.outcome = b"ok"
    members = Members(["j", "k"], 1)
    return stage.start(AcquireMembers(stage.core.holds, caller, members, Terms(options)))


JOB = [lambda stage, _: stage.reply("G 1:7"), *PAIR[1:]]
POOL_EVENTS = {
    **EVENTS,
    "an offer": lambda stage, _: stage.reply("O {j,k}"),
    "a grant of no member": lambda stage, _: stage.reply("G 2:8"),
    "a grant of two members": lambda stage, _: stage.reply("G 0:8 1:9"),
    "a repeated grant": lambda stage, _: stage.reply("G 1:7", to=2),
}


@pytest.mark.parametrize("event", POOL_EVENTS)
def test_an_event_at_any_point_of_a_pools_job_has_its_ordinary_effect(
    event: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("caddylock._core.timers._random.uniform", lambda *_: 1)
    for options, position in itertools.product(OPTIONS, range(len(JOB) + 1)):
        for rest in JOB[position:], []:
            steps = [*JOB[:position], POOL_EVENTS[event], *rest]
            expected = story(Stage(), steps, options, begin_job)
            assert story(ExpressStage(), steps, options, begin_job) == expected, (options, position)


def test_a_job_on_a_free_member_is_never_listed() -> None:
    stage = ExpressStage()
    acquire = begin_job(stage)
    for step in JOB:
        assert not stage.core.operations
        assert not stage.core.holds
        step(stage, acquire)
    assert stage.lines()[-1].endswith("+outcome=ok 7 k")


@pytest.mark.parametrize("renew", [True, False])
def test_a_holder_that_finds_its_lease_over_before_the_timers_do_is_still_told(renew):
    stage, told = ExpressStage(), []
    hold = stage.hold(renew=renew)
    hold.listen(lambda: told.append(hold.fate))
    stage.core.now = 31  # The holder has blocked the event loop, and now checks its lock.
    assert hold.ending_at(stage.core.now) == "expired"
    stage.advance(0)
    assert told == ["expired"]
    assert not stage.core.holds


def test_a_forked_child_logs_no_loss_of_its_parents_unlisted_lock(caplog):
    stage = ExpressStage()
    stage.hold()
    (hold,) = stage.core.express.forget()
    hold.fate = "forked"
    hold.wake()  # The child has called `detach`.
    assert "forked process" not in caplog.text


def test_a_plain_pair_is_never_listed_even_beside_an_ordinary_one():
    stage = ExpressStage()
    ordinary = stage.hold(key=b"old", lease=0.5)
    acquire = stage.acquire()
    stage.start(ReleaseHold(ordinary))
    stage.reply("R 7 old")
    assert not stage.core.operations
    stage.reply("A 9 k", to=1)
    assert acquire.holds[0].token == 9
    assert not stage.core.holds
    (done,) = release(stage, acquire)
    assert not stage.core.operations
    stage.reply("R 9 k")
    assert (done.reported, done.error) == (True, None)


def test_the_holders_of_a_semaphore_are_never_listed_even_beside_an_ordinary_one() -> None:
    stage = ExpressStage()
    stage.hold(limit=8, lease=0.5)
    acquires = {}
    for token in 11, 12, 13:
        acquires[token] = acquire_in(stage, thread=token, limit=8)
        stage.reply(f"A {token} k")
    for token in 12, 11, 13:
        (done,) = release(stage, acquires[token])
        assert (list(stage.core.holds), stage.core.operations) == ([7], {})
        stage.reply(f"R {token} k")
        assert (done.reported, done.error) == (True, None)


@pytest.mark.parametrize("pause", [0, 1], ids=["unlisted", "listed"])
@pytest.mark.parametrize(
    ("holders", "held_limit", "limit", "warns"),
    [
        ([1], 1, 1, True),
        ([1], 1, 2, True),
        ([2, 1], 2, 1, True),
        ([1, 1], 2, 2, True),
        ([1, 2], 2, 2, False),
        ([2], 1, 1, False),
    ],
)
def test_only_a_thread_that_waits_for_itself_is_warned(
    holders: list[int],
    held_limit: int,
    limit: int,
    warns: bool,
    pause: int,
    caplog: pytest.LogCaptureFixture,
) -> None:
    stage = ExpressStage()
    for token, thread in enumerate(holders, 7):
        acquire_in(stage, thread, limit=held_limit)
        stage.reply(f"A {token} k")
    stage.advance(pause)
    assert not caplog.text
    acquire_in(stage, 1, limit=limit)
    assert ("waits for itself" in caplog.text) == warns
