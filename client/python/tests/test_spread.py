"""The rules of a spread, which are the same with threads and asyncio."""

import logging
import random
import sys
from collections.abc import Iterator

import pytest

from caddylock import ClientClosed, LockError, LockLost, Refused
from caddylock._core.queries import Rank
from caddylock.spread import AsyncSpread, Spread
from caddylock.testing import FakeServer
from replicas import Group, Replica, membership
from support import PATIENCE, until

NO_RANK = b"W 1 1 0 -"  # the answer of a server that does not know the fact


@pytest.fixture(params=["threads", "asyncio"])
def group(request: pytest.FixtureRequest) -> Iterator[Group]:
    yield (group := Group(request.param))
    for replica in group.replicas:
        replica.stop()


@pytest.mark.parametrize("seed", range(3))
def test_joins_and_leaves_keep_the_loads_even_and_move_the_fewest_keys(
    group: Group, seed: int
) -> None:
    chance, members = random.Random(seed), []
    keys = [f"k{n}" for n in range(chance.randint(3, 9))]

    def is_even() -> bool:
        loads = [len(member.running()) for member in members]
        return sum(loads) == len(keys) and max(loads) - min(loads) <= 1

    for _ in range(8):
        begun = sum(len(replica.jobs) for replica in group.replicas)
        if len(members) > 1 and chance.random() < 0.4:
            leaver = members.pop(chance.randrange(len(members)))
            fewest = len(leaver.running())
            leaver.stop()
        else:
            members.append(group.join(keys, interval=0.01))
            fewest = len(keys) // len(members)
            until(lambda: group.rival.holder(membership(*keys)))
            until(lambda: group.rival.holder(membership(*keys)).holders == len(members))
        until(is_even)
        assert sum(len(replica.jobs) for replica in group.replicas) == begun + fewest
        assert sorted(job.term.key for member in members for job in member.running()) == keys
    assert not any(replica.errors for replica in group.replicas)


def test_a_longer_list_is_served_beside_the_replicas_of_a_shorter_one(group: Group) -> None:
    group.join(["a", "b"]).working_on(2)
    jobs = group.join(["a", "b", "c", "d", "e"]).working_on(3)
    assert [group.rival.holder(membership(*keys)).holders for keys in ("ab", "abcde")] == [1, 1]
    assert sorted(job.term.key for job in jobs) == ["c", "d", "e"]


def test_takers_without_a_key_go_first_and_then_the_greatest_tokens(group: Group) -> None:
    later, _ = group.rival.acquire("a"), group.rival.acquire("b")
    replica = group.join(["a", "b", "c"])
    replica.working_on(1)
    later.release()
    old, new = replica.working_on(2)

    group.rival.acquire(membership("a", "b", "c"), shared=True)
    group.await_polls()
    until(lambda: not group.server._table._pools.queue)
    assert (old.told, new.told) == (0, 0)

    group.rival.acquire(membership("a", "b", "c"), shared=True)
    assert replica.working_on(1) == [old]
    assert (group.outcome_of(new), replica.errors) == ("ok", [])


def test_a_key_moves_only_when_its_work_has_returned(group: Group) -> None:
    first = group.join(["a", "b"], stubborn=True)
    _, job = first.working_on(2)
    second = group.join(["a", "b"])
    until(lambda: job.told and group.server._table._pools.queue)
    group.server.advance(100)
    assert (job.term.held, group.rival.query(job.term.key).token) == (False, job.term.token)
    job.finish()
    assert second.working_on(1)[0].term.key == job.term.key
    assert job.told == 1


@pytest.mark.parametrize("cause", ["a handover", "a stop"])
def test_check_lock_raises_only_after_a_loss(group: Group, cause: str) -> None:
    replica = group.join(["a", "b"], stubborn=True)
    _, job = replica.working_on(2)
    if cause == "a stop":
        replica.begin_stop()
    else:
        group.rival.acquire(membership("a", "b"), shared=True)
    until(lambda: job.told)
    assert not job.term.held
    job.term.check_lock()

    group.server.lose(job.term.key)
    with pytest.raises(LockLost):
        job.term.check_lock()


def test_a_lost_membership_stops_no_work_and_delays_no_handover(group: Group) -> None:
    replica = group.join(["a", "b"])
    old, new = replica.working_on(2)
    group.server.lose(membership("a", "b"))
    until(lambda: replica.errors)
    group.await_polls()
    assert ([type(error) for error in replica.errors], old.told, new.told) == ([LockLost], 0, 0)

    # A block inside the lost one would keep its key for seconds, which never pass on this clock.
    assert group.join(["a", "b"]).working_on(1)[0].term.key == new.term.key


@pytest.mark.parametrize("cause", ["the share falls", "the replica ends"])
def test_work_whose_lock_is_lost_is_never_cancelled_again(group: Group, cause: str) -> None:
    replica = group.join(["a"], stubborn=True, interval=0.002 if "share" in cause else 3600)
    (job,) = replica.working_on(1)
    group.server.lose("a")
    until(lambda: job.told)
    if "share" in cause:
        group.answer_to_polls = b"W+rank=2 1 2 0 -"
        group.await_polls()
    else:
        replica.begin_stop()
        until(lambda: not group.rival.holder(membership("a")))
    job.finish()
    until(lambda: LockLost in map(type, replica.errors))
    assert job.told == 1


def test_a_taker_gives_back_a_key_on_which_earlier_work_still_runs(group: Group) -> None:
    replica = group.join(["a"], stubborn=True)
    (job,) = replica.working_on(1)
    group.server.lose("a")
    until(lambda: len(replica.jobs) > 1 or group.count(b"R#") >= 3)
    assert replica.jobs == [job]
    job.finish()
    until(lambda: len(replica.jobs) == 2)


def stepped_aside(group: Group, **options: object) -> Replica:
    """Return a replica that has left its group to another member, because "a" is stuck."""
    replica = group.join(["a"], stubborn=True, **options)
    replica.working_on(1)
    group.rival.acquire(membership("a"), shared=True)
    group.server.lose("a")
    until(lambda: group.rival.holder(membership("a")).holders == 1)
    return replica


def test_a_stop_does_not_wait_for_an_unanswered_poll_outside_the_group(group: Group) -> None:
    replica = stepped_aside(group)
    until(lambda: replica.errors)
    with group.server._mutex:
        group.answer_to_polls, polls = b"", group.count(b"+rank=")
    until(lambda: group.count(b"+rank=") > polls)
    replica.stop()
    assert replica.outcome.result() is None
    assert [type(error) for error in replica.errors] == [LockError, LockLost]


def test_a_stop_ends_the_pause_outside_the_group(group: Group) -> None:
    def lengthen_the_pause(_: Exception) -> None:
        group.replicas[0].spread._interval = 3600

    replica = stepped_aside(group, on_error=lengthen_the_pause)
    until(lambda: replica.spread._interval == 3600)
    replica.stop()
    assert replica.outcome.result() is None


def test_a_stuck_key_is_printed_although_logging_is_not_configured(
    group: Group, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(logging.root, "handlers", [])
    stepped_aside(group, on_error=None)
    until(lambda: "the work on 'a' has lost its lock but still runs" in capsys.readouterr().err)


def test_a_handler_that_raises_at_a_stuck_key_ends_the_replica(group: Group) -> None:
    reports: list[Exception] = []

    def give_up(error: Exception) -> None:
        reports.append(error)
        raise RuntimeError(error)

    replica = stepped_aside(group, on_error=give_up)
    until(lambda: reports)
    replica.stubborn = False
    assert "steps aside" in str(replica.outcome.exception(PATIENCE))


def test_work_that_returns_or_fails_never_ends_the_replica(group: Group) -> None:
    replica, errors = group.join(["a", "b"]), [OSError(), Refused("", "denied"), ClientClosed()]
    steady, _ = replica.working_on(2)
    for error in None, *errors:
        job = replica.working_on(2)[1]
        job.finish(error)
        assert group.outcome_of(job) == ("failed" if error else "ok")
    until(lambda: len(replica.errors) == len(errors))
    assert set(replica.errors) == set(errors)
    assert (steady.told, replica.outcome.done()) == (0, False)
    if sys.version_info >= (3, 11):
        assert errors[0].__notes__ == [f"in the work on {job.term.key!r}"]


def test_without_a_handler_failed_work_is_logged_with_its_key(
    group: Group, caplog: pytest.LogCaptureFixture
) -> None:
    group.join(["a"], on_error=None).working_on(1)[0].finish(OSError("disk full"))
    until(lambda: "disk full" in caplog.text)
    assert caplog.messages == ["the work on 'a' failed"]


def test_a_handler_that_raises_ends_the_replica_after_all_work(group: Group) -> None:
    def give_up(error: Exception) -> None:
        raise RuntimeError from error

    replica = group.join(["a", "b"], on_error=give_up)
    replica.working_on(2)[0].finish(OSError())
    assert isinstance(replica.outcome.exception(PATIENCE), RuntimeError)
    assert replica.running() == []


def test_a_replica_leaves_its_group_at_once_and_returns_after_its_work(group: Group) -> None:
    replica = group.join(["a"], stubborn=True)
    (job,) = replica.working_on(1)
    replica.begin_stop()
    until(lambda: job.told and not group.rival.holder(membership("a")))
    assert (group.rival.query("a").token, replica.outcome.done()) == (job.term.token, False)
    job.finish()
    assert replica.outcome.result(PATIENCE) is None
    assert (group.outcome_of(job), replica.errors) == ("ok", [])


def test_an_error_in_the_cleanup_after_a_stop_is_reported(group: Group) -> None:
    replica, error = group.join(["a"], stubborn=True), OSError()
    (job,) = replica.working_on(1)
    replica.begin_stop()
    until(lambda: job.told)
    job.finish(error)
    assert replica.outcome.result(PATIENCE) is None
    assert (group.outcome_of(job), replica.errors) == ("failed", [error])


def test_stop_does_not_wait_for_an_unanswered_poll(group: Group) -> None:
    replica = group.join(["a"])
    replica.working_on(1)
    with group.server._mutex:
        group.answer_to_polls, polls = b"", group.count(b"+rank=")
    until(lambda: group.count(b"+rank=") > polls)
    replica.stop()  # The fake's clock stands still, so the poll has no timeout.
    assert (replica.outcome.result(), replica.errors) == (None, [])
    assert not replica.spread._locks._runners.popitem()[1].core.operations


@pytest.mark.parametrize(
    ("answer", "reports"), [(b"W+rank=0 1 5 0 -", 0), (NO_RANK, 1), (b"E K denied", 1)]
)
def test_the_share_stays_after_a_poll_without_a_rank(
    group: Group, answer: bytes, reports: int
) -> None:
    replica = group.join(["a", "b"])
    old, new = replica.working_on(2)
    group.answer_to_polls = answer
    group.await_polls()
    new.finish()
    until(lambda: len(replica.jobs) == 3)
    assert (old.told, new.told, len(replica.errors)) == (0, 0, reports)


@pytest.mark.parametrize(("answer", "code"), [(NO_RANK, None), (b"E K denied", "denied")])
def test_a_missing_or_refused_first_rank_ends_the_replica(
    group: Group, answer: bytes, code: str | None
) -> None:
    group.answer_to_polls = answer
    replica = group.join(["a"])
    with pytest.raises(LockError, match="upgrade the servers") as ended:
        replica.outcome.result(PATIENCE)
    assert (getattr(ended.value, "code", None), replica.jobs, replica.errors) == (code, [], [])
    assert group.rival.holder(membership("a")) is None


def test_each_new_way_in_which_polls_fail_is_reported_once(group: Group) -> None:
    replica = group.join(["a"])
    replica.working_on(1)
    for answer in b"E K a-new-code", NO_RANK, None, NO_RANK:
        group.answer_to_polls = answer
        group.await_polls()
    refusal, *rollbacks = replica.errors
    assert refusal.code == "a-new-code"
    assert ["too old for a spread" in str(error) for error in rollbacks] == [True, True]


def test_a_first_poll_whose_refusal_can_pass_is_tried_again(group: Group) -> None:
    group.answer_to_polls = b"E K a-new-code"
    replica = group.join(["a"])
    group.await_polls()
    group.answer_to_polls = None
    replica.working_on(1)
    assert [error.code for error in replica.errors] == ["a-new-code"]


@pytest.mark.parametrize("method", ["_execute_on_key", "_execute_on_pool"])
@pytest.mark.parametrize(("code", "lasts"), [("denied", True), ("too-many-keys", False)])
def test_only_a_lasting_refusal_of_the_membership_or_a_taker_ends_the_replica(
    group: Group, method: str, code: str, lasts: bool
) -> None:
    table = group.server._table

    def refuse_once(peer, op: bytes, tag: bytes, rest: bytes, facts: object) -> None:
        delattr(table, method)
        peer.members = {}
        table._reply(peer, tag, b"E A " + code.encode(), rest.split()[-1])

    setattr(table, method, refuse_once)
    replica = group.join(["a"])
    if lasts:
        assert (replica.outcome.exception(PATIENCE).code, replica.errors) == (code, [])
    else:
        replica.working_on(1)
        until(lambda: replica.errors)
        assert [error.code for error in replica.errors] == [code]


@pytest.mark.parametrize(
    ("group", "keys", "error", "text"),
    [
        ("g", [], ValueError, "the list of keys is empty"),
        ("g", ["a", "b", "a"], ValueError, "'a' is listed twice"),
        ("g", [f"k{n}" for n in range(257)], ValueError, "spread has 257 keys.*256.*buckets"),
        ("g", ["a", ""], ValueError, "the key is empty"),
        ("g", "abc", TypeError, "write a list"),
        ("g", range(3), TypeError, "the key is 0; write a str"),
        ("", ["a"], ValueError, "the group is empty"),
        (None, ["a"], TypeError, "group is None"),
        ("g\n", ["a"], ValueError, "CR or LF"),
        ("g" * 1024, ["a"], ValueError, "at most 1024"),
    ],
    ids=lambda value: str(value)[:20],
)
def test_a_bad_group_or_list_fails_before_a_server_is_asked(
    group: str, keys: list[str], error: type[Exception], text: str
) -> None:
    server = FakeServer()
    for kind, locks in (Spread, server.client()), (AsyncSpread, server.aio_client()):
        with pytest.raises(error, match=text):
            kind(locks, group, keys)
    assert not server._cores


def test_the_wrong_kind_of_client_or_function_fails_at_once() -> None:
    async def work(_: object) -> None: ...

    server = FakeServer()
    with pytest.raises(TypeError, match=r"AsyncSpread a caddylock\.aio\.Client"):
        Spread(server.aio_client(), "g", ["a"])
    with pytest.raises(TypeError, match="only AsyncSpread accepts, as its work"):
        Spread(server.client(), "g", ["a"]).start(work)
    with pytest.raises(TypeError, match="work is None"):
        AsyncSpread(server.aio_client(), "g", ["a"]).start(None)
    with pytest.raises(ValueError, match="margin"):
        Spread(server.client(), "g", ["a"], margin=8)


def test_the_fake_ranks_a_token_among_the_holders_that_remain() -> None:
    locks = FakeServer().client()
    held = [locks.acquire("k", shared=True) for _ in range(3)]
    held[1].release()
    runner = locks._runner()
    polls = [Rank(runner.core, b"k", lock.token) for lock in held]
    for poll in polls:
        runner.run(poll)
    assert [poll.place() for poll in polls] == [(1, 2), (0, 2), (2, 2)]
