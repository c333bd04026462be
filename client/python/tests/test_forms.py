"""Tries, keys from arguments, reasons, warnings and the hook."""

import contextvars
import json
import pickle
from types import SimpleNamespace

import pytest

from caddylock import LockLost, LockTimeout, LossReason, Unavailable, aio, current_lock
from caddylock.testing import FakeServer


def test_a_try_gives_none_if_the_key_is_held():
    locks = FakeServer().client()
    job = locks.try_lock("k")(lambda: current_lock().key)
    assert job() == "k"
    with locks.try_lock("k") as first, locks.try_lock("k") as second:
        assert first.held
        assert second is locks.try_acquire("k") is job() is None
    assert locks.try_acquire("k").held


async def test_an_asynchronous_try_gives_none_if_the_key_is_held():
    locks = FakeServer().aio_client()
    job = locks.try_lock("k")(locks.query)
    assert (await job("k")).token
    async with locks.try_lock("k") as first, locks.try_lock("k") as second:
        assert first.held
        assert second is await locks.try_acquire("k") is await job("k") is None
    assert (await locks.try_acquire("k")).held


def ship(order, /, region="eu", **extra):
    return current_lock().key


@pytest.mark.parametrize(
    ("key", "expected"),
    [
        ("{region}/{order.id:03}", "eu/007"),
        ("{{tag}}/{extra[lane]}", "{tag}/fast"),
        (lambda order, **_: f"o{order.id}", "o7"),
    ],
)
def test_a_key_is_built_from_the_arguments(key, expected):
    job = FakeServer().client().locked(key)(ship)
    assert job(SimpleNamespace(id=7), lane="fast") == expected


async def test_a_coroutine_gets_its_key_from_the_arguments():
    @FakeServer().aio_client().locked("users/{user}")
    async def job(user):
        return aio.current_lock().key

    assert await job(user=3) == "users/3"


def test_braces_in_an_ordinary_key_are_literal():
    assert FakeServer().client().lock("{order}")(ship)(7) == "{order}"


@pytest.mark.parametrize(
    "template", ["{}", "{0}", "{oder}", "{order", "}", "{order.}", "{order!x}", "{order:{w}}", ""]
)
def test_a_bad_template_fails_at_decoration(template):
    with pytest.raises(ValueError, match=r"key.*; "):
        FakeServer().client().locked(template)(ship)


def test_a_key_cannot_contain_the_address_of_an_object():
    with pytest.raises(TypeError, match="differs between processes"):
        FakeServer().client().locked("{order}")(ship)(object())


def test_a_reason_behaves_like_its_string():
    reason = pickle.loads(pickle.dumps(LockLost("", reason=LossReason.HELD_TOO_LONG))).reason
    assert reason is LossReason.HELD_TOO_LONG
    assert [str(reason), f"{reason}", json.loads(json.dumps(reason)), reason] == ["at-most"] * 4
    assert repr(reason) == "'at-most'"


def test_a_loss_names_its_cause_and_only_the_first_release_reports_it():
    server = FakeServer()
    lock = server.client().acquire("k")
    with server.outage():
        server.advance(30)
    with pytest.raises(LockLost, match="fake server is down") as caught:
        lock.release()
    assert isinstance(caught.value.__cause__, Unavailable)
    lock.release()


@pytest.mark.parametrize(
    ("held", "wanted", "warnings"),
    [
        ({}, {}, 1),
        ({"shared": True}, {}, 1),
        ({"shared": True}, {"shared": True}, 0),
        ({"limit": 3}, {"limit": 3}, 0),
        ({}, {"wait": 0}, 0),
    ],
)
async def test_waiting_for_oneself_warns_once(address, caplog, held, wanted, warnings):
    async with aio.Client(address) as locks:
        await locks.acquire("k", **held)
        for _ in range(2):
            await locks.try_acquire("k", **{"wait": 0.001, **wanted})
    assert caplog.text.count("not reentrant") == warnings


def test_the_hook_sees_each_step_in_the_context_of_the_acquire():
    server, span, events = FakeServer(), contextvars.ContextVar("span"), []
    locks = server.client(hook=lambda event: events.append((event, span.get())))
    span.set("first")
    lock = locks.acquire("k")
    span.set("second")
    locks.try_acquire("k")
    server.advance(15)
    lock.release()
    locks.acquire("j")
    server.lose("j")
    assert [(e.kind, e.key, e.duration, type(e.error), span) for e, span in events] == [
        ("acquire", "k", 0, type(None), "first"),
        ("acquire", "k", 0, LockTimeout, "second"),
        ("renew", "k", 0, type(None), "first"),
        ("hold", "k", 15, type(None), "first"),
        ("release", "k", 0, type(None), "first"),
        ("acquire", "j", 0, type(None), "second"),
        ("hold", "j", 0, LockLost, "second"),
    ]
    assert [event.token for event, _ in events[:2]] == [lock.token, 0]


def test_a_failing_hook_is_logged_and_harms_no_lock(caplog):
    server = FakeServer()
    with server.client(hook=lambda _: 1 / 0).lock("k"):
        server.advance(60)
    assert "ZeroDivisionError" in caplog.text


@pytest.mark.parametrize("client", ["client", "aio_client"])
@pytest.mark.parametrize("method", ["try_lock", "locked"])
def test_testing_a_result_that_is_no_lock_raises(client: str, method: str) -> None:
    locks = getattr(FakeServer(), client)()
    with pytest.raises(TypeError, match=f"{method}.* holds no lock.*try_acquire"):
        bool(getattr(locks, method)("k"))
