"""Lets a SQL database reject the writes of a program that has lost its lock.

    guard = SQLGuard("postgres")
    with locks.lock("orders/42") as lock:
        with connection.transaction():
            guard.check(connection, "orders/42", lock.token)
            connection.execute("UPDATE orders SET status = 'shipped' WHERE id = '42'")
        connection.commit()  # After an earlier statement, psycopg's block is only a savepoint.

The guards for Go and Java use the same table, rows and rules, so holders in several
languages can protect one resource.
"""

import hashlib
import inspect
import re
from collections.abc import Callable
from contextlib import closing
from functools import partial
from typing import Any, Literal, Protocol

from ._errors import LockError

__all__ = ["Connection", "SQLGuard", "StaleToken"]

_MAX_TOKEN = 2**63 - 1
_LOWEST_TOKEN = 1  # Raising a row to it locks and reads the row without changing it.
_MAX_RESOURCE_BYTES = 255
_TABLE_NAME = re.compile(r"[A-Za-z_]\w{0,62}(\.[A-Za-z_]\w{0,62})?", re.ASCII)
_PLACEHOLDERS = {"qmark": "?", "format": "%s", "pyformat": "%s"}

_SCHEMA = """CREATE TABLE IF NOT EXISTS {table} (
    resource_name VARCHAR(255) NOT NULL PRIMARY KEY,
    token BIGINT NOT NULL
)"""
_UPSERT = """INSERT INTO {table} AS kept (resource_name, token) VALUES ({p}, {p})
ON CONFLICT (resource_name) DO UPDATE
SET token = CASE WHEN kept.token < excluded.token THEN excluded.token ELSE kept.token END
RETURNING token"""

# Text columns would ignore case and trailing spaces. Only InnoDB has transactions.
_MYSQL_SCHEMA = """CREATE TABLE IF NOT EXISTS {table} (
    resource_name VARBINARY(255) NOT NULL PRIMARY KEY,
    token BIGINT NOT NULL
) ENGINE=InnoDB"""
_MYSQL_UPSERT = """INSERT INTO {table} (resource_name, token) VALUES ({p}, {p})
ON DUPLICATE KEY UPDATE token = GREATEST(token, {p})"""
# The upsert's row count cannot replace this, because an unchanged row counts as 0 or 1 depending on
# a connection flag. Without FOR UPDATE, it could read an older version of the row.
_MYSQL_SELECT = "SELECT token FROM {table} WHERE resource_name = {p} FOR UPDATE"


class Connection(Protocol):
    """A DB-API connection, such as one of psycopg, psycopg2, sqlite3 or PyMySQL."""

    def cursor(self) -> Any:
        """Return a new cursor."""


class StaleToken(LockError):
    """`resource` has seen a greater token, so a later holder has used it. Do not retry.

    `greatest` is that token, or the greatest exclusive one if `token` is shared. It can be used to
    release the later holder's lock, so keep it and the message from untrusted callers.
    """

    def __init__(self, message: str, resource: str = "", token: int = 0, greatest: int = 0) -> None:
        super().__init__(message)
        self.resource = resource
        self.token = token
        self.greatest = greatest


class SQLGuard:
    """Keeps the greatest token of each resource in a table. Threads may share a guard.

    `dialect` is "postgres" (9.5 or later), "mysql" (also for MariaDB) or "sqlite" (3.35 or later).
    `table` may be written as schema.table. Each part has at most 63 letters, digits and
    underscores. `paramstyle` is the driver's: by default "qmark" for SQLite, else "format".
    """

    def __init__(
        self,
        dialect: Literal["postgres", "mysql", "sqlite"],
        *,
        table: str = "fencing_tokens",
        paramstyle: str | None = None,
    ) -> None:
        if dialect not in ("postgres", "mysql", "sqlite"):
            raise ValueError(f"unknown dialect {dialect!r}; use 'postgres', 'mysql' or 'sqlite'")
        if not _TABLE_NAME.fullmatch(table):
            raise ValueError(f"invalid table name {table!r}; use letters, digits and underscores")
        if paramstyle is None:
            paramstyle = "qmark" if dialect == "sqlite" else "format"
        if paramstyle not in _PLACEHOLDERS:
            raise ValueError(f"paramstyle {paramstyle!r} is not one of {', '.join(_PLACEHOLDERS)}")
        self._mysql = dialect == "mysql"
        self._words = {"table": table, "p": _PLACEHOLDERS[paramstyle]}

    @property
    def schema(self) -> str:
        """The statement that creates the table, unless it exists."""
        return (_MYSQL_SCHEMA if self._mysql else _SCHEMA).format_map(self._words)

    def check(
        self, connection: Connection, resource: str, token: int, *, shared: bool = False
    ) -> None:
        """Admit the connection's transaction to a resource, or raise `StaleToken`.

        Call it first in the transaction, because data read earlier may be stale when it returns.
        Other transactions for the resource wait at their checks until this one ends. The caller
        commits, even after only reading, and rolls back after any exception. An exception of the
        driver says nothing about the token, so the transaction may then be tried again.

        `resource` has 1 to 255 bytes in UTF-8, and no NUL. `shared` is true for the token of a lock
        that is shared or has a limit above 1. Only a greater exclusive token makes it stale. The
        holder of an exclusive lock must not set it, even to read.
        """
        _validate_connection(connection)
        _validate_resource(resource)
        _validate_token(token)
        raise_row = partial(self._raise_row, connection)
        seen = _raise_shared(raise_row, resource, token) if shared else raise_row(resource, token)
        if seen > token:
            message = f"stale fencing token {token} for {resource!r}: it has seen {seen}"
            raise StaleToken(message, resource, token, seen)

    def _raise_row(self, connection: Connection, name: str, token: int) -> int:
        """Lock a row, raise its token to at least the given one, and return the result."""
        with closing(connection.cursor()) as cursor:
            if self._mysql:
                cursor.execute(_MYSQL_UPSERT.format_map(self._words), (name, token, token))
                cursor.execute(_MYSQL_SELECT.format_map(self._words), (name,))
            else:
                cursor.execute(_UPSERT.format_map(self._words), (name, token))
            (row,) = cursor.fetchall()
        # Drivers begin a transaction with its first statement, so they cannot tell any earlier.
        if not _in_transaction(connection):
            raise ValueError(
                "a fencing check needs a transaction, but the connection is in autocommit mode; "
                "begin one first"
            )
        stored = int(row["token" if hasattr(row, "keys") else 0])
        if stored < token:
            raise LockError(f"the row of {name!r} has {stored} after it was raised to {token}")
        return stored


def _raise_shared(raise_row: Callable[[str, int], int], resource: str, token: int) -> int:
    """Record a shared token, and return the greatest exclusive one.

    The resource's own row has the greatest token of either kind, and its lock guards the other two.
    The shared row repeats the last token that a shared check put there. If the two differ, an
    exclusive check came later, and its token is saved before it is overwritten.
    """
    digest = hashlib.sha256(resource.encode()).hexdigest()
    shared_row, exclusive_row = f"fence:shared:{digest}", f"fence:exclusive:{digest}"
    greatest = raise_row(resource, _LOWEST_TOKEN)
    is_shared = raise_row(shared_row, _LOWEST_TOKEN) == greatest
    exclusive = raise_row(exclusive_row, _LOWEST_TOKEN if is_shared else greatest)
    if token > greatest:
        raise_row(resource, token)
        raise_row(shared_row, token)
    return exclusive


def _in_transaction(connection: Any) -> bool:
    """Report whether the last statement left a transaction open. DB-API has no way to ask."""
    if hasattr(connection, "in_transaction"):  # sqlite3
        return bool(connection.in_transaction)
    if hasattr(getattr(connection, "info", None), "transaction_status"):  # psycopg; 0 is idle
        return bool(connection.info.transaction_status)
    if hasattr(connection, "server_status"):  # PyMySQL; 1 is SERVER_STATUS_IN_TRANS
        return bool(connection.server_status & 1)
    if hasattr(connection, "get_autocommit"):
        return not connection.get_autocommit()
    return not getattr(connection, "autocommit", False)


def _validate_connection(connection: object) -> None:
    commit = getattr(connection, "commit", None)
    if not hasattr(connection, "cursor") or commit is None or inspect.iscoroutinefunction(commit):
        kind = type(connection).__name__
        raise TypeError(f"a fencing check needs a synchronous DB-API connection, not {kind}")


def _validate_resource(resource: object) -> None:
    if not isinstance(resource, str):
        raise TypeError(f"a resource name must be a str, not {type(resource).__name__}")
    if re.search(r"[\x00\ud800-\udfff]", resource):
        raise ValueError(f"the resource name {resource!r} contains a NUL or a surrogate")
    if not 1 <= (size := len(resource.encode())) <= _MAX_RESOURCE_BYTES:
        raise ValueError(f"a resource name must have 1 to {_MAX_RESOURCE_BYTES} bytes, not {size}")


def _validate_token(token: object) -> None:
    if not isinstance(token, int) or isinstance(token, bool):
        raise TypeError(f"a fencing token must be an int, not {type(token).__name__}")
    if not _LOWEST_TOKEN <= token <= _MAX_TOKEN:
        raise ValueError(f"a fencing token must be from 1 to {_MAX_TOKEN}, not {token}")
