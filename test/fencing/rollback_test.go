//go:build linux

package fencing

import (
	"database/sql"
	"errors"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/caddylock/caddylock/client/fence"
)

// After a failed statement, PostgreSQL answers a COMMIT with ROLLBACK, and not with an error.
func TestPostgresCommitFailsAfterTheWorkIgnoredAnError(t *testing.T) {
	d := startPostgres(t)
	guard, err := fence.NewSQL(fence.SQLConfig{Dialect: d.dialect})
	must(t, err)
	execute(t, d.db, guard.Schema())

	err = guard.Do(t.Context(), d.db, "go", base, func(tx *sql.Tx) error {
		_, _ = tx.Exec("SELECT 1/0")
		return nil
	})
	if !errors.Is(err, pgx.ErrTxCommitRollback) {
		t.Errorf("go: got %v, want a failed commit", err)
	}

	got := startProgram(t, d.programs["pg"]).begin("ignore-error", "pg", base)
	expect(t, "pg", got, "rolled back, because a statement of the work failed")
}
