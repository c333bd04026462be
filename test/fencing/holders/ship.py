from caddylock.fence import SQLGuard

guard = SQLGuard("postgres")


def ship(connection, order: str, token: int) -> None:
    with connection.transaction():  # psycopg 3
        guard.check(connection, f"orders/{order}", token)
        connection.execute("UPDATE orders SET status = 'shipped' WHERE id = %s", [order])
    connection.commit()  # After an earlier statement, the block above is only a savepoint.
