"""The holder in Python: holder.py DRIVER TARGET. ../doc.go has its commands."""

import importlib
import sys
from typing import Any

from caddylock.fence import SQLGuard, StaleToken
from ship import ship

DRIVER, TARGET = sys.argv[1:]
GUARD = SQLGuard({"pymysql": "mysql", "sqlite3": "sqlite"}.get(DRIVER, "postgres"))


def connect(*, autocommit: bool) -> Any:
    driver = importlib.import_module(DRIVER)
    if DRIVER == "sqlite3":
        return driver.connect(TARGET, timeout=60, isolation_level=None if autocommit else "")
    if DRIVER == "pymysql":
        host, port = TARGET.split(":")
        place = {"host": host, "port": int(port), "user": "root", "database": "fencing"}
        return driver.connect(**place, autocommit=autocommit)
    connection = driver.connect(TARGET)
    connection.autocommit = autocommit
    return connection


def check_autocommit() -> None:
    """A connection in autocommit mode is admitted only in an explicit transaction."""
    connection = connect(autocommit=True)
    connection.cursor().execute("BEGIN")
    GUARD.check(connection, DRIVER, 1)
    connection.cursor().execute("COMMIT")
    try:
        GUARD.check(connection, DRIVER, 1)
    except ValueError:
        connection.close()
    else:
        sys.exit("a check outside a transaction passed")


def write(connection: Any, kind: str, resource: str, token: int) -> None:
    GUARD.check(connection, resource, token, shared=kind == "shared")
    print("admitted")
    sys.stdin.readline()
    connection.cursor().execute(f"INSERT INTO writes (kind, token) VALUES ('{kind}', {token})")
    connection.commit()


def main() -> None:
    check_autocommit()
    connection = connect(autocommit=False)
    for line in sys.stdin:
        command, name, token = line.split("\t")
        try:
            if command == "ship":
                connection.execute("SELECT 1")  # This begins a transaction, as any read does.
                ship(connection, name, int(token))
            else:
                write(connection, command, name, int(token))
            print("done")
        except StaleToken as error:
            connection.rollback()
            print("stale", error.greatest)


main()
