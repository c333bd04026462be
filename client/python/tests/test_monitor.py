"""Declaring a job never costs its lock."""

import re

import pytest

from caddylock._fake_claims import Peer
from caddylock._fake_table import Table
from caddylock.testing import FakeServer
from stage import Stage
from support import run_program


@pytest.fixture
def requests(monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """Record the requests that have facts, without their tags and tokens."""
    found, execute = [], Table.execute

    def record(table: Table, peer: Peer, line: bytes) -> None:
        if b"+" in line:
            found.append(re.sub(r"#\d+| \d{19}|\n", "", line.decode()))
        execute(table, peer, line)

    monkeypatch.setattr(Table, "execute", record)
    return found


def test_each_call_of_a_decorated_job_declares_it_and_reports_its_end(requests: list[str]) -> None:
    job = FakeServer().client().locked("k{n}", monitor=60, note="why")(lambda n: 1 / n)
    job(1)
    with pytest.raises(ZeroDivisionError):
        job(0)
    assert requests[:3] == ["A+note=why 30 0 k1", "Q+monitor=60 k1", "R+outcome=ok k1"]
    assert requests[3:] == ["A+note=why 30 0 k0", "Q+monitor=60 k0", "R+outcome=failed k0"]


async def test_only_the_first_key_of_the_callers_list_is_declared(requests: list[str]) -> None:
    @FakeServer().aio_client().lock_all(["b", "c", "a"], monitor=60)
    async def job() -> None:
        assert requests == ["Q+outcome=unstarted+monitor=60 b", "Q+monitor=60 b"]

    await job()


@pytest.mark.parametrize(
    ("replies", "options", "delay", "reason"),
    [
        (["E Q too-many-jobs k"], {}, 0, "caddylock unmonitor"),
        ([], {}, 5, "no lock server available"),
        ([], {"lease": 3, "renew": False}, 1, "no reply"),
        ([], {"at_most": 3}, 1, "no reply"),
    ],
)
def test_a_failed_declaration_warns_once_and_keeps_the_lock(
    replies: list[str],
    options: dict[str, object],
    delay: int,
    reason: str,
    caplog: pytest.LogCaptureFixture,
) -> None:
    stage = Stage()
    acquire = stage.acquire(monitor=60, **options)
    for reply in ["A 7 k", *replies]:
        assert not acquire.reported
        stage.reply(reply)
    stage.advance(delay)
    assert (acquire.reported, acquire.error) == (True, None)
    assert not acquire.holds[0].ending_at(stage.core.now)
    (warning,) = caplog.messages
    assert reason in warning


def test_a_script_that_has_not_configured_logging_prints_the_warning(address: str) -> None:
    program = r"""
        import sys, caddylock
        sys.stderr = sys.stdout
        caddylock.Client.from_env().acquire("not UTF-8: \udcff", monitor=60).release()
    """
    assert "may not be monitored" in run_program(address, program)
