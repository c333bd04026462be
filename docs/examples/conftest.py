"""Gives each pytest-xdist worker a PostgreSQL database that no other worker or test run uses.

    pip install pytest-xdist 'psycopg[binary]'
    LOCK_ADDR=lock1,lock2,lock3 PGHOST=db PGUSER=ci pytest -n 4

The user needs the right CREATEDB, and PostgreSQL must be version 13 or newer.
"""

from collections.abc import Iterator

import psycopg
import pytest
from caddylock import Client, Lock
from psycopg import sql

# The databases test_0 to test_7 are dropped and created anew. List at least as many as there are
# workers in all the runs that you expect at once.
POOL = [f"test-databases/test_{n}" for n in range(8)]


def database_of(lock: Lock) -> str:
    return lock.key.rpartition("/")[2]


@pytest.fixture(scope="session")
def database_lock() -> Iterator[Lock]:
    """Hold an empty database until this worker ends. If it is killed, the lease frees it."""
    locks = Client.from_env(name="pytest", unavailable_after=600)  # Waiters outlast a restart.
    with locks, locks.lock_any(POOL, wait=600) as lock:
        name = sql.Identifier(database_of(lock))
        with psycopg.connect(dbname="postgres", autocommit=True) as admin:
            lock.check()
            # FORCE ends the connections that an earlier holder has left behind.
            admin.execute(sql.SQL("DROP DATABASE IF EXISTS {} WITH (FORCE)").format(name))
            admin.execute(sql.SQL("CREATE DATABASE {}").format(name))

        yield lock  # Run your migrations before this line.


@pytest.fixture
def db(database_lock: Lock) -> Iterator[psycopg.Connection]:
    """Connect a test to its worker's database, unless the worker has lost it."""
    with psycopg.connect(dbname=database_of(database_lock)) as connection:
        database_lock.check()
        yield connection
