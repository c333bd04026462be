package fence

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"fmt"
)

// transactInMySQL also guards work that ignores a deadlock. MySQL has then rolled back, and would
// commit each later statement at once. Without autocommit they form a new transaction, which the
// second check guards.
func transactInMySQL(ctx context.Context, db *sql.DB, check, fn func(tx *sql.Tx) error) error {
	conn, err := db.Conn(ctx)
	if err != nil {
		return fmt.Errorf("begin fenced transaction: %w", err)
	}
	defer func() { _ = conn.Close() }()

	var autocommit bool
	if err := conn.QueryRowContext(ctx, "SELECT @@autocommit").Scan(&autocommit); err != nil {
		return fmt.Errorf("begin fenced transaction: %w", err)
	}
	if autocommit {
		defer restoreAutocommit(ctx, conn)
		if _, err := conn.ExecContext(ctx, "SET autocommit = 0"); err != nil {
			return fmt.Errorf("begin fenced transaction: %w", err)
		}
	}

	return transact(ctx, conn, check, func(tx *sql.Tx) error {
		if err := fn(tx); err != nil {
			return err
		}
		return check(tx)
	})
}

// restoreAutocommit turns autocommit on, or else keeps the connection out of the pool. Turning it on
// commits, so it first makes sure that no transaction is open.
func restoreAutocommit(ctx context.Context, conn *sql.Conn) {
	_, err := conn.ExecContext(ctx, "ROLLBACK")
	if err == nil {
		_, err = conn.ExecContext(ctx, "SET autocommit = 1")
	}
	if err != nil {
		_ = conn.Raw(func(any) error { return driver.ErrBadConn })
	}
}
