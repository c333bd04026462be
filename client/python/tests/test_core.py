"""The core in virtual time, with the test in the role of the servers."""

import random
from itertools import pairwise

import pytest

from caddylock import LossReason, Unavailable
from caddylock._core import wire
from caddylock._core.core import Core
from caddylock._core.release import Release, ReleaseHold
from caddylock._core.renewal import Renewal
from caddylock._settings import Settings
from stage import Stage


def test_the_lease_counts_from_before_the_request():
    stage = Stage()
    acquire = stage.acquire()
    stage.advance(2)
    stage.reply("A 7 k")
    stage.advance(7.9)
    assert len(stage.sent) == 1
    stage.advance(0.1)
    assert stage.lines()[1:] == ["K#2 7 30 k"]
    assert acquire.holds[0].fate_at(29.9) == ""
    assert acquire.holds[0].fate_at(30) == "expired"
    stage.reply("K 7 k")
    assert not stage.core.holds, "a late reply revived the lock"


@pytest.mark.parametrize("code", ["denied", "cert-revoked"])
def test_a_refusal_of_outdated_credentials_replaces_the_connection(tmp_path, code):
    file = tmp_path / "token"
    file.touch(0o600)
    file.write_text("a" * 24)
    stage = Stage(access_token_file=file)
    acquire, old = stage.acquire(), list(stage.core.pool.connections)
    stage.advance(60)
    file.write_text("b" * 24)
    for _ in old:
        stage.reply(f"E A {code} k")
        assert not acquire.ended
        if stage.sent[-1][0] not in old:
            break
    stage.advance(1)
    assert stage.sent[-1][0] not in old
    stage.reply(f"E A {code} k")
    stage.advance(2)
    assert acquire.error.code == code


def test_an_unconfirmed_grant_starts_over_with_the_remaining_wait():
    stage = Stage()
    acquire = stage.acquire(wait=100)
    stage.advance(40)
    stage.reply("A 7 k")
    stage.reply("E K taken k")
    assert not acquire.reported
    assert stage.lines() == ["A#1 30 100 k", "K#2 7 30 k", "A#40000000000 30 60 k"]


def test_a_late_grant_is_given_back_if_its_renewal_fails():
    stage = Stage()
    acquire = stage.acquire()
    stage.advance(40)
    stage.reply("A 7 k")
    stage.reply("E K denied k")
    assert stage.lines()[2:] == ["R#3 7 k"]
    stage.reply("R 7 k")
    assert acquire.error.code == "denied"


def test_a_shorter_renewal_applies_until_it_is_refused():
    stage = Stage()
    hold = stage.hold()
    stage.start(Renewal(hold, 5))
    assert hold.deadline == 5
    stage.reply("E K denied k")
    assert hold.deadline == 30


def test_renewals_run_one_at_a_time():
    stage = Stage()
    hold = stage.hold()
    stage.start(Renewal(hold, 5))
    stage.start(Renewal(hold, 50))
    assert stage.lines()[1:] == ["K#2 7 5 k"]
    stage.reply("K 7 k")
    assert stage.lines()[2:] == ["K#3 7 50 k"]


def test_a_loss_is_logged_before_the_holder_is_told(caplog):
    stage, logs_when_told = Stage(), []
    stage.hold(renew=False).listen(lambda: logs_when_told.append(caplog.text))
    stage.advance(30)
    (log,) = logs_when_told
    assert "was lost" in log


def test_a_margin_brings_the_renewal_forward_and_shrinks_with_the_lease():
    stage = Stage()
    hold = stage.hold(margin=6)
    assert hold.renew_at == 4
    stage.start(Renewal(hold, 4))
    stage.reply("K 7 k")
    assert (hold.fate_at(2.9), hold.fate_at(3)) == ("", "expired")


def test_the_replay_of_a_release_ends_with_its_lease():
    stage = Stage()
    stage.start(ReleaseHold(stage.hold(lease=100)))
    stage.reply("R 7 k")
    stage.hellos["a:7301"] = "active - 2"
    for _ in range(2):
        for connection in list(stage.core.pool.connections):
            connection.close("cut")
        stage.advance(10)
    for pause, repeats in (60, True), (20, False):
        stage.advance(pause)
        stage.sent.clear()
        stage.advance(10)
        assert bool(stage.sent) == repeats


@pytest.mark.parametrize("by_token", [False, True])
def test_a_release_outlasts_its_caller_until_the_lease_ends(by_token):
    stage = Stage()
    hold = stage.hold(renew=False)
    release = Release(stage.core.holds, b"k", 7) if by_token else ReleaseHold(hold)
    stage.start(release)
    stage.advance(4.9)
    assert not release.reported
    stage.advance(0.1)
    assert isinstance(release.error, Unavailable)
    stage.advance(24)
    assert not release.ended
    stage.advance(1)
    assert release.ended


def test_a_dead_address_is_redialled_about_every_three_seconds():
    stage = Stage("a,dead")
    stage.advance(60)
    times = [at for address, at in stage.dials if address == "dead:7301"]
    assert len(times) > 15
    assert all(2.4 <= b - a <= 3.6 for a, b in pairwise(times))


def test_an_older_active_node_is_used_only_after_fifteen_seconds():
    stage = Stage("a,c", unavailable_after=60)
    stage.hellos["c:7301"] = "active - 2"
    stage.advance(10)
    del stage.hellos["c:7301"]
    stage.core.router.usable[0].close("cut")
    acquire = stage.acquire()
    stage.advance(14.9)
    assert not acquire.current
    stage.advance(0.4)
    assert acquire.current.connection.address == "a:7301"


def test_a_suspension_renews_even_a_manual_lock():
    stage = Stage()
    stage.hold(renew=False)
    stage.core.renew_all()
    stage.advance(0)
    assert stage.lines()[1:] == ["K#2 7 30 k"]


@pytest.mark.parametrize("line", ["A x k", "A 7 other", "R 7 k", "E R denied k", "Z", "A" * 5000])
def test_a_bad_reply_moves_the_acquire_to_another_connection(line):
    stage = Stage()
    stage.acquire()
    stage.reply(line)
    assert stage.lines()[1:] == [f"X {stage.sent[0][0].number}", "A#1 30 0 k"]


@pytest.mark.parametrize(
    ("seconds", "field"), [(1e-9, b"0.001"), (0.1 + 0.2, b"0.3"), (1.0001, b"1.001"), (100, b"100")]
)
def test_times_round_up(seconds, field):
    assert wire.wait(seconds) == field


def test_hellos_go_one_at_a_time_but_do_not_wait_for_a_silent_server():
    core = Core(Settings("a,b,c", {}), 0)
    core.timers.fire(0)
    first, second, third = core.pool.connections
    for connection in core.pool.connections:
        connection.hello()
    assert [bool(c.out) for c in core.pool.connections] == [True, False, False]
    core.now = 0.1
    core.timers.fire(core.now)
    assert (second.number, third.number) == (2, 0)
    second.receive(b"H lock/1 active - 1\nF monitor\n")
    core.timers.fire(core.now)
    known_as = core.identity.id
    first.receive(b"E H client-in-use -\n")
    assert (third.number, core.identity.id) == (3, known_as)


def test_equal_random_bytes_give_different_ids(monkeypatch):
    monkeypatch.setattr("os.urandom", bytes)
    settings = Settings("a", {})
    assert settings.new_id() != settings.new_id()


def test_a_copy_sends_nothing_for_the_locks_of_its_old_id():
    stage = Stage()
    expired = stage.hold(lease=1, renew=False)
    stage.advance(1)
    pending = stage.start(ReleaseHold(stage.hold()))
    held = stage.hold()
    stage.sent.clear()
    stage.core.become_new_client()
    stage.start(ReleaseHold(expired))
    stage.start(ReleaseHold(held))
    stage.advance(60)
    assert held.fate == pending.error.reason == LossReason.COPIED
    assert stage.core.router.usable
    assert not stage.sent


def disturb(stage, dice, operations):
    core = stage.core
    connection = dice.choice([*core.pool.connections, None])
    hold = dice.choice([*core.holds.values(), None])
    match dice.randrange(9):
        case 0:
            options = dice.choice([{"wait": 0}, {"lease": 2}, {"at_least": 5, "at_most": 9}])
            operations.append(stage.acquire(**options))
        case 1 if hold:
            operations.append(stage.start(dice.choice([ReleaseHold, Renewal])(hold)))
        case 2 if connection:
            dice.choice([core.recover, lambda: connection.close("cut")])()
        case 3 if connection:
            address = dice.choice([b"-", b"a:7301", b"b:7301", b"c:7301"])
            connection.receive(b"M %b %d\n" % (address, dice.randrange(3)))
        case _ if stage.sent:
            op = stage.sent[-1][1][0]
            good = [f"{op} {dice.getrandbits(60)} k"] * 4
            bad = ["T k", f"E {op} taken k", f"E {op} not-ready k", f"M b:7301 {op} k"]
            stage.reply(dice.choice(good + bad))
    stage.advance(dice.choice([0, 0, 0.1, 2]))


def test_close_answers_every_caller_after_random_faults():
    for seed in range(200):
        stage, dice, operations = Stage("a,b"), random.Random(seed), []
        for _ in range(60):
            disturb(stage, dice, operations)
        core = stage.core
        core.close()
        stage.advance(5)
        assert all(operation.reported for operation in operations), seed
        left = [core.operations, core.holds, core.pool.connections, core.router.waiting]
        assert not any(left), seed
