"""The SQL guard on SQLite. test/fencing tries it on PostgreSQL and MariaDB, beside other guards."""

import hashlib
import pickle
import sqlite3
import sys
from contextlib import ExitStack, closing
from types import SimpleNamespace

import pytest

from caddylock import LockError
from caddylock.fence import SQLGuard, StaleToken
from support import PROJECT

GUARD = SQLGuard("sqlite")
MAX_TOKEN = 2**63 - 1
AUTOCOMMIT = [{"isolation_level": None}]
TRANSACTIONS = [{}, {"isolation_level": "IMMEDIATE"}]
if sys.version_info >= (3, 12):
    AUTOCOMMIT.append({"autocommit": True})
    TRANSACTIONS.append({"autocommit": False})


@pytest.fixture
def connect(tmp_path):
    def connect(**options):
        connection = sqlite3.connect(tmp_path / "test.db", timeout=0, **options)
        return stack.enter_context(closing(connection))

    with ExitStack() as stack:
        connect().execute(GUARD.schema)
        yield connect


@pytest.fixture
def db():
    with closing(sqlite3.connect(":memory:")) as connection:
        connection.execute(GUARD.schema)
        yield connection


def rejected_by(db, token, resource="a", **options):
    """Check a token in its own transaction. Return the token that makes it stale, or None."""
    try:
        with db:
            GUARD.check(db, resource, token, **options)
    except StaleToken as error:
        return error.greatest
    return None


def rows(db):
    return dict(db.execute("SELECT resource_name, token FROM fencing_tokens"))


def test_only_smaller_tokens_are_stale(db):
    tokens = [33, 33, 32, 34, 33, MAX_TOKEN, MAX_TOKEN - 1]
    assert [rejected_by(db, t) for t in tokens] == [None, None, 33, None, 34, None, MAX_TOKEN]
    assert rows(db) == {"a": MAX_TOKEN}


def test_a_shared_token_is_stale_only_after_a_greater_exclusive_one(db):
    assert rejected_by(db, 33) is None
    assert [rejected_by(db, t, shared=True) for t in (35, 34, 32)] == [None, None, 33]
    assert [rejected_by(db, t) for t in (33, 36)] == [35, None]
    assert [rejected_by(db, t, shared=True) for t in (35, 38, 37, 35)] == [36, None, None, 36]
    digest = hashlib.sha256(b"a").hexdigest()
    assert rows(db) == {"a": 38, f"fence:shared:{digest}": 38, f"fence:exclusive:{digest}": 36}


@pytest.mark.parametrize(("block", "dialect"), [(0, "postgres"), (1, "mysql"), (2, "sqlite")])
def test_the_schema_is_the_manuals(block, dialect):
    manual = (PROJECT / "../../docs/reference/fencing.md").read_text(encoding="utf-8")
    schema = manual.split("```sql")[block + 1].split(";")[0]
    assert SQLGuard(dialect).schema.split() == schema.split()


def test_names_compare_byte_by_byte(db):
    names = ["a", "A", "a ", "ä", "a\u0308", "%s", "?", "'", "{p}", "\n", "😀" * 63 + "abc"]
    assert not any(rejected_by(db, 100 - i, name) for i, name in enumerate(names))
    assert rows(db).keys() == set(names)


def test_the_error_has_its_details_after_pickling(db):
    GUARD.check(db, "a", 34)
    with pytest.raises(StaleToken, match="stale fencing token 33 for 'a': it has seen 34") as info:
        GUARD.check(db, "a", 33)
    error = pickle.loads(pickle.dumps(info.value))
    assert (error.resource, error.token, error.greatest) == ("a", 33, 34)


@pytest.mark.parametrize("shared", [False, True])
@pytest.mark.parametrize("options", TRANSACTIONS, ids=str)
def test_a_check_excludes_others_until_a_rollback_undoes_it(connect, options, shared):
    first, second = connect(**options), connect()
    GUARD.check(first, "a", 40, shared=shared)
    with pytest.raises(sqlite3.OperationalError, match="locked"):
        rejected_by(second, 41)
    first.rollback()
    assert rejected_by(second, 34) is None


@pytest.mark.parametrize("shared", [False, True])
@pytest.mark.parametrize("options", AUTOCOMMIT, ids=str)
def test_autocommit_is_refused_unless_a_transaction_has_begun(connect, options, shared):
    db = connect(**options)
    with pytest.raises(ValueError, match="autocommit"):
        GUARD.check(db, "a", 33, shared=shared)
    db.execute("BEGIN")
    GUARD.check(db, "a", 34, shared=shared)
    assert rows(db)["a"] == 34


@pytest.mark.parametrize(
    "sign", [lambda on: {"autocommit": on}, lambda on: {"get_autocommit": lambda: on}]
)
def test_other_drivers_are_judged_by_their_autocommit_setting(db, sign):
    GUARD.check(SimpleNamespace(cursor=db.cursor, commit=db.commit, **sign(False)), "a", 33)
    with pytest.raises(ValueError, match="autocommit"):
        GUARD.check(SimpleNamespace(cursor=db.cursor, commit=db.commit, **sign(True)), "a", 33)


@pytest.mark.parametrize("factory", [sqlite3.Row, lambda _, row: {"token": row[0]}])
def test_rows_may_have_named_columns(db, factory):
    db.row_factory = factory
    assert [rejected_by(db, 34), rejected_by(db, 33)] == [None, 34]


def test_a_table_that_does_not_keep_the_token_admits_nobody(db):
    db.execute("CREATE TABLE t (resource_name PRIMARY KEY, token REAL)")
    with pytest.raises(LockError, match="after it was raised"):
        SQLGuard("sqlite", table="main.t").check(db, "a", 2**60 + 1)


@pytest.mark.parametrize(
    ("resource", "token", "error", "text"),
    [
        ("", 33, ValueError, "1 to 255 bytes, not 0"),
        ("ä" * 128, 33, ValueError, "1 to 255 bytes, not 256"),
        ("a\0b", 33, ValueError, "NUL"),
        ("\ud800", 33, ValueError, "surrogate"),
        (b"a", 33, TypeError, "str, not bytes"),
        ("a", 0, ValueError, "not 0"),
        ("a", MAX_TOKEN + 1, ValueError, "from 1 to"),
        ("a", "33", TypeError, "int, not str"),
        ("a", 33.0, TypeError, "int, not float"),
        ("a", True, TypeError, "int, not bool"),
    ],
)
def test_bad_arguments_reach_no_database(db, resource, token, error, text):
    with pytest.raises(error, match=text):
        GUARD.check(db, resource, token)
    assert rows(db) == {}


def test_cursors_and_asynchronous_connections_are_refused(db):
    async def commit():
        pass

    for wrong in (db.cursor(), SimpleNamespace(cursor=db.cursor, commit=commit), None):
        with pytest.raises(TypeError, match="synchronous DB-API connection"):
            GUARD.check(wrong, "a", 33)


@pytest.mark.parametrize(
    "options",
    [{"dialect": "oracle"}, {"paramstyle": "named"}]
    + [{"table": name} for name in ("", "a b", "a;", "a\n", "ä", "1a", "a.b.c", "a" * 64)],
    ids=ascii,
)
def test_bad_settings_are_named(options):
    with pytest.raises(ValueError, match=next(iter(options))):
        SQLGuard(**{"dialect": "sqlite"} | options)
