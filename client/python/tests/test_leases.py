"""When a lease ends, is renewed and is given back, in virtual time."""

import pytest

from caddylock import LockLost, LossReason, Refused
from caddylock._core.release import Release, ReleaseHold
from caddylock._core.renewal import Renewal
from stage import Stage

CANCEL = "C 100000000000 k"  # The tag of an acquire is its time in nanoseconds.


@pytest.fixture
def stage():
    """Return a stage whose clock is not at 0, where an instant would pass for a duration."""
    stage = Stage()
    stage.advance(100)
    return stage


def requests(stage):
    """Return and forget the lines that the client has sent, without their tags and facts."""
    lines = [f"{line[0]} {line.partition(' ')[2]}" for line in stage.lines()]
    stage.sent.clear()
    return lines


def cut(stage):
    for connection in list(stage.core.pool.connections):
        connection.close("cut")


def outage(stage, seconds):
    """Keep the server away for that long, and then wait until the client has dialled it again."""
    hello = stage.hellos.pop("a:7301")
    cut(stage)
    stage.advance(seconds)
    stage.sent.clear()
    stage.hellos["a:7301"] = hello
    stage.advance(4)


def test_a_slow_grant_of_a_try_does_not_lengthen_the_lease(stage):
    acquire = stage.acquire(lease=4, wait=0)
    stage.advance(3)
    stage.reply("A 7 k")
    assert [acquire.holds[0].ending_at(now) for now in (103.9, 104)] == ["", "expired"]


ENDS = [({"margin": 5}, 25, "expired"), ({"at_most": 20}, 20, "at-most")]


@pytest.mark.parametrize(("options", "seconds", "fate"), ENDS)
def test_a_check_finds_the_end_of_a_lock_without_any_timer(stage, options, seconds, fate):
    hold = stage.hold(**options)
    assert (hold.ending_at(99.9 + seconds), hold.ending_at(100 + seconds)) == ("", fate)


@pytest.mark.parametrize(("options", "seconds", "fate"), ENDS)
def test_a_timer_tells_the_holder_at_the_end_of_its_lock(stage, options, seconds, fate):
    hold, told = stage.hold(renew=False, **options), []
    hold.listen(lambda: told.append((stage.core.now, hold.fate)))
    stage.advance(30)
    assert told == [(100 + seconds, fate)]


def test_a_renewal_of_a_lost_lock_fails_with_the_loss(stage):
    hold = stage.hold()
    renewals = [stage.start(Renewal(hold)), stage.start(Renewal(hold))]
    stage.reply("E K taken k")
    renewals.append(stage.start(Renewal(hold)))
    assert [renewal.error.reason for renewal in renewals] == [LossReason("taken")] * 3


def test_a_renewal_does_not_make_a_manual_lock_renew_itself(stage):
    hold = stage.hold(renew=False)
    stage.start(Renewal(hold))
    stage.reply("K 7 k")
    stage.advance(30)
    assert (requests(stage)[1:], hold.fate) == (["K 7 30 k"], "expired")


@pytest.mark.parametrize(("renew", "expected"), [(True, ["K 7 30 k"]), (False, [])])
def test_only_an_automatic_lock_makes_up_for_a_shorter_renewal_in_doubt(stage, renew, expected):
    hold = stage.hold(renew=renew)
    stage.start(Renewal(hold, 5))
    stage.advance(1)  # The server may have executed this attempt. It refuses the next.
    sent = len(stage.sent)
    stage.reply("E K denied k")
    assert hold.deadline == 105
    assert [line for line in requests(stage)[sent:] if line[0] == "K"] == expected


def test_the_leases_for_at_least_end_with_that_time(stage):
    hold = stage.hold(at_least=100)
    stage.advance(10)
    stage.reply("K 7 k")
    stage.advance(5)
    stage.start(ReleaseHold(hold))
    assert requests(stage) == ["A 100 0 k", "K 7 90 k", "K 7 85 k"]


def test_the_release_of_a_detached_lock_leaves_the_key_to_its_new_holder(stage):
    hold = stage.hold()
    hold.fate = "detached"
    assert stage.start(ReleaseHold(hold)).ended
    assert requests(stage) == ["A 30 0 k"]


@pytest.mark.parametrize(("code", "error"), [("denied", Refused), ("not-held", LockLost)])
def test_a_rejected_release_fails(stage, code, error):
    release = stage.start(ReleaseHold(stage.hold()))
    stage.reply(f"E R {code} k")
    assert type(release.error) is error


def test_the_release_of_an_expired_lock_goes_on_for_a_whole_lease(stage):
    hold = stage.hold()
    stage.advance(30)  # The server may have executed a renewal just now.
    stage.start(ReleaseHold(hold))
    outage(stage, 25)
    assert "R 7 k" in requests(stage)


def test_the_release_of_a_foreign_token_is_repeated_for_a_default_lease(stage):
    stage.start(Release(stage.core.holds, b"k", 7))
    stage.reply("R 7 k")
    stage.hellos["a:7301"] = "active - 2"
    cut(stage)
    stage.advance(20)
    stage.sent.clear()
    stage.advance(9)
    assert "R 7 k" in requests(stage)


@pytest.mark.parametrize(
    ("interrupted", "released", "expected"),
    [
        pytest.param(10, 11, "K 7 6 k", id="for seven seconds from the interrupt"),
        pytest.param(10, 17, "R 7 k", id="no longer"),
        pytest.param(90, 91, "K 7 29 k", id="through the margin after an expiry"),
        pytest.param(118, 119, "K 7 6 k", id="beyond the margin after a late interrupt"),
        pytest.param(None, 91, "R 7 k", id="not without an interrupt"),
    ],
)
def test_a_release_keeps_the_key_for_the_work_of_an_interrupted_block(
    stage, interrupted, released, expected
):
    hold = stage.hold(lease=120, margin=30, renew=False)
    stage.advance(released)
    if interrupted:
        hold.caller.interrupted_at = 100 + interrupted
    stage.start(ReleaseHold(hold))
    assert requests(stage)[1:] == [expected]


def test_a_cancellation_goes_on_while_the_server_may_keep_the_waiter_and_then_its_grant(stage):
    stage.acquire().orphan()
    outage(stage, 45)
    assert CANCEL in requests(stage)


@pytest.mark.parametrize("trouble", ["a cut", "silence", "silence at close", "silence after close"])
def test_a_cancellation_gives_up_the_connection_that_may_still_carry_its_acquire(stage, trouble):
    acquire = stage.acquire()
    ((first, _),) = stage.sent
    if trouble == "silence at close":
        stage.core.close()
    else:
        acquire.orphan()
    if trouble == "a cut":
        first.close("cut")
    elif trouble == "silence after close":
        stage.core.close()
    stage.advance(stage.core.settings.ping_timeout if trouble == "silence" else 1)
    assert requests(stage)[2:4] == [f"X {first.number}", CANCEL]


def test_a_cancellation_gives_up_the_connections_of_all_attempts_of_its_acquire(stage):
    acquire = stage.acquire()
    first = stage.sent[-1][0]
    first.close("cut")
    stage.advance(0)
    second = stage.sent[-1][0]
    acquire.orphan()
    stage.sent.clear()
    stage.advance(stage.core.settings.ping_timeout)
    assert requests(stage)[-3:] == [f"X {first.number}", f"X {second.number}", CANCEL]


def test_a_release_at_a_new_active_node_cancels_the_unanswered_attempt_of_its_acquire(stage):
    acquire = stage.acquire()
    first = stage.sent[-1][0]
    first.close("cut")
    stage.advance(0)
    stage.reply("A 7 k")
    stage.start(ReleaseHold(acquire.holds[0]))
    stage.hellos["a:7301"] = "active - 2"
    outage(stage, 0)
    stage.reply("R 7 k")
    connection = stage.sent[-1][0]
    assert (connection, f"X {first.number}") in stage.sent
    assert requests(stage)[-1] == CANCEL
