"""A test suite for docs/examples/conftest.py. Every worker runs its one test."""

import os
import time
from pathlib import Path

import psycopg


def test_worker_is_alone_in_an_empty_database(db: psycopg.Connection) -> None:
    db.execute("CREATE TABLE workers (pid int)")
    db.execute("INSERT INTO workers VALUES (%s)", [os.getpid()])
    db.commit()
    Path(f"{db.info.dbname}.{os.getpid()}.used").touch()

    deadline = time.monotonic() + 120
    while not Path("proceed").exists():
        assert time.monotonic() < deadline
        time.sleep(0.05)

    assert db.execute("SELECT pid FROM workers").fetchall() == [(os.getpid(),)]
