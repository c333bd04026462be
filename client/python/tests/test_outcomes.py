"""What scheduled blocks report about their end."""

import asyncio
import re
import sys
from contextlib import suppress

import pytest

from caddylock import LockLost
from caddylock._fake_table import Table
from caddylock.testing import FakeServer


@pytest.fixture
def outcomes(monkeypatch):
    found, execute = [], Table.execute

    def record(table, peer, line):
        found.extend(re.findall(r"\+outcome=(\w+)", line.decode()))
        execute(table, peer, line)

    monkeypatch.setattr(Table, "execute", record)
    return found


@pytest.mark.parametrize("form", ["lock", "try_lock", "acquire"])
@pytest.mark.parametrize(
    ("body", "expected"),
    [
        (lambda lock: None, ["ok"]),
        (lambda lock: 1 / 0, ["failed"]),
        (lambda lock: sys.exit(3), ["failed"]),
        (lambda lock: sys.exit(0), []),
        (lambda lock: lock.release(), []),
    ],
)
def test_a_block_reports_only_what_is_known_at_the_release(outcomes, form, body, expected):
    enter = getattr(FakeServer().client(), form)
    with suppress(ZeroDivisionError, SystemExit), enter("k", at_least=60) as lock:
        body(lock)
    assert outcomes == expected


def test_a_block_that_lost_one_key_has_failed_on_the_other(outcomes):
    server = FakeServer()
    with pytest.raises(LockLost), server.client().lock_all(["a", "b"], at_least=60):
        server.lose("a")
    assert outcomes == ["failed"]


async def test_a_cancelled_coroutine_has_failed(outcomes):
    @FakeServer().aio_client().try_lock("k", at_least=60)
    async def job():
        asyncio.current_task().cancel()
        await asyncio.Future()

    await asyncio.wait([asyncio.create_task(job())])
    assert outcomes == ["failed"]


@pytest.mark.parametrize(
    ("code", "expected"), [(0, "ok"), (None, "ok"), (1, "failed"), ("no disk", "failed")]
)
async def test_the_exit_code_decides_in_a_monitored_block(
    outcomes: list[str], code: int | str | None, expected: str
) -> None:
    with pytest.raises(SystemExit), FakeServer().client().lock("k", monitor=60):
        sys.exit(code)
    with pytest.raises(SystemExit):
        async with FakeServer().aio_client().lock("k", monitor=60):
            sys.exit(code)
    assert outcomes == [expected, expected]


def test_an_exit_with_0_after_a_loss_is_no_success(outcomes: list[str]) -> None:
    server = FakeServer()
    with suppress(SystemExit), server.client().lock_all(["a", "b"], monitor=60):
        server.lose("b")
        sys.exit(0)
    assert outcomes == ["unstarted", "failed"]
