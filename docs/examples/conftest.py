"""Gives each pytest-xdist worker a PostgreSQL database that no other worker or test run uses.

    pip install pytest-xdist 'psycopg[binary]'
    set -a; . /etc/billing/client.env; set +a
    PGHOST=db PGUSER=ci pytest -n 4

The user needs the right CREATEDB, and PostgreSQL must be version 13 or newer.
"""

from collections.abc import Iterator

import psycopg
import pytest
from caddylock import Client, Lock
from psycopg import sql

# The databases test_0_ROLE to test_7_ROLE are dropped and created anew. List at least as many as
# there are workers in all the runs that you expect at once.
POOL = [f"billing/databases/test_{n}" for n in range(8)]


@pytest.fixture(scope="session")
def database_lock() -> Iterator[Lock]:
    """Hold a member of the pool until this worker ends. If it is killed, the lease frees it."""
    locks = Client.from_env(name="pytest", unavailable_after=600)  # Waiters outlast a restart.
    with locks, locks.lock_any(POOL, wait=600) as lock:
        yield lock


@pytest.fixture(scope="session")
def database(database_lock: Lock) -> str:
    """Create an empty database for this worker, and return its name."""
    member = database_lock.key.rpartition("/")[2]
    with psycopg.connect(dbname="postgres", autocommit=True) as admin:
        # Only its owner may drop a database, so each role has its own.
        name = f"{member}_{admin.info.user}"
        quoted = sql.Identifier(name)

        database_lock.check()
        # FORCE ends the connections that an earlier holder has left behind.
        admin.execute(sql.SQL("DROP DATABASE IF EXISTS {} WITH (FORCE)").format(quoted))
        admin.execute(sql.SQL("CREATE DATABASE {}").format(quoted))

    return name  # Run your migrations before this line.


@pytest.fixture
def db(database: str, database_lock: Lock) -> Iterator[psycopg.Connection]:
    """Connect a test to its worker's database, unless the worker has lost it."""
    with psycopg.connect(dbname=database) as connection:
        database_lock.check()
        yield connection
