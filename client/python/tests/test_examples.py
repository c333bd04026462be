"""The manual's code, and the examples with real schedulers whose schedule is sped up."""

import os
import re
import shutil
import signal
import subprocess
import sys
from contextlib import contextmanager, suppress
from pathlib import Path

import pytest

from caddylock import Client
from support import PATIENCE, PROJECT, environment, run_program, until

APSCHEDULER = """
from apscheduler_job import scheduler
scheduler.reschedule_job("digest", trigger="interval", seconds=0.1)
scheduler.start()
"""
CELERY = """
from celery_beat import app
app.conf.broker_url = "filesystem://"
app.conf.broker_transport_options = {
    "data_folder_in": ".", "data_folder_out": ".", "polling_interval": 0.1,
}
app.conf.beat_schedule["digest"]["schedule"] = 0.2
app.worker_main(["worker", "--beat", "--pool=prefork", "--concurrency=1", "--without-heartbeat"])
"""
TRACING = """
import runpy
from unittest import mock
with mock.patch("opentelemetry.trace.NonRecordingSpan.end") as end:
    runpy.run_module("tracing", run_name="__main__")
print(end.call_count)
"""


@contextmanager
def machine(program, address, folder):
    """Run a scheduler, and yield a function that returns its output."""
    folder.mkdir()
    log = folder / "output"
    with log.open("w") as output:
        process = subprocess.Popen(
            [sys.executable, "-c", program],
            cwd=folder,
            env=environment(address),
            stdout=output,
            stderr=output,
            start_new_session=True,
        )
    try:
        yield log.read_text
    finally:
        with suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        process.wait()
        print(log.read_text())


@pytest.mark.parametrize("program", [APSCHEDULER, CELERY], ids=["apscheduler", "celery"])
def test_two_machines_send_the_digest_once(program, address, tmp_path):
    with (
        machine(program, address, tmp_path / "a") as a,
        machine(program, address, tmp_path / "b") as b,
    ):
        until(lambda: "skipping" in a() and "skipping" in b() and "sending the digest" in a() + b())
        if program is CELERY:
            until(lambda: ', note: "task ' in a() + b())
    assert (a() + b()).count("sending the digest") == 1


def test_the_manual_runs(address):
    manual = (PROJECT / "../../docs/use/python-client.md").read_text(encoding="utf-8")
    output = run_program(address, *re.findall(r"```python\n(.*?)```", manual, re.DOTALL))
    assert len(re.findall(r"\d{19}\n", output)) == 2


def test_the_tracing_example_ends_a_span_each_for_acquire_hold_and_release(address):
    assert run_program(address, TRACING) == "3\n"


def test_the_tracing_example_marks_a_loss_as_an_error_but_not_a_skipped_try() -> None:
    program = """
        from unittest import mock
        from caddylock.testing import FakeServer
        from tracing import record
        server = FakeServer()
        locks = server.client(hook=record)
        with mock.patch("opentelemetry.trace.NonRecordingSpan.set_status") as set_status:
            locks.acquire("k")
            print(locks.try_acquire("k"), set_status.call_count)
            server.lose("k")
            print(set_status.call_count)
    """
    assert run_program("", program) == "None 0\n1\n"


def test_the_metrics_example_counts_a_wait(address: str) -> None:
    output = run_program(address, "import runpy; runpy.run_module('metrics', run_name='__main__')")
    assert 'lock_wait_seconds_count{result="granted"} 1.0' in output


@pytest.mark.parametrize("workers", ["0", "2"], ids=["one process", "xdist"])
def test_the_example_tests_pass_with_a_teams_variables(workers: str, address: str) -> None:
    team = {"LOCK_TLS": "true", "LOCK_TLS_CA": "missing.pem", "LOCK_ACCESS_TOKEN_FILE": "missing"}
    command = [sys.executable, "-m", "pytest", "-n", workers, PROJECT / "examples/testing"]
    subprocess.run(command, env=environment(address) | team, check=True, timeout=2 * PATIENCE)


def test_the_example_conftest_serves_an_application_that_a_plugin_has_loaded(
    address: str, rival: Client, tmp_path: Path
) -> None:
    """pytest-django imports the models before conftest.py, as -p does here."""
    shutil.copytree(PROJECT / "examples/testing", tmp_path, dirs_exist_ok=True)
    test = "import report\ndef test_it(): report.locks.acquire('k', at_least=14 * 86400).release()"
    (tmp_path / "test_longest.py").write_text(test)
    command = [sys.executable, "-m", "pytest", "-p", "report"]
    subprocess.run(command, cwd=tmp_path, env=environment(address), check=True, timeout=PATIENCE)
    assert not rival.holder("billing/report")
