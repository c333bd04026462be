//go:build linux

package fencing

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/client/fence"
)

func TestMariaDBGuardsWorkThatIgnoresADeadlock(t *testing.T) {
	d := startMariaDB(t)
	guard, err := fence.NewSQL(fence.SQLConfig{Dialect: d.dialect})
	must(t, err)
	execute(t, d.db, guard.Schema())
	execute(t, d.db, "CREATE TABLE items (id INT PRIMARY KEY)")

	// The successor has written more, so the database chooses the work as the victim.
	successor, err := d.db.Begin()
	must(t, err)
	_, err = successor.Exec("INSERT INTO items SELECT seq FROM seq_1_to_100")
	must(t, err)

	err = guard.Do(t.Context(), d.db, "r", base, func(tx *sql.Tx) error {
		checked := make(chan error, 1)
		go func() { checked <- guard.Check(t.Context(), successor, "r", base+1) }()

		_, err := tx.Exec("DELETE FROM items WHERE id = 1")
		if !strings.Contains(fmt.Sprint(err), "Deadlock") {
			t.Fatalf("got %v, want a deadlock", err)
		}
		must(t, <-checked)
		must(t, successor.Commit())

		_, err = tx.Exec("INSERT INTO items VALUES (0)")
		return err
	})

	written := d.queryInt(t, "SELECT COUNT(*) FROM items WHERE id = 0")
	if !errors.Is(err, fence.ErrStale) || written != 0 {
		t.Errorf("got %v and %d stale writes, want ErrStale and none", err, written)
	}
}

func TestMariaDBConnectionKeepsItsAutocommit(t *testing.T) {
	d := startMariaDB(t)
	d.db.SetMaxOpenConns(1)
	guard, err := fence.NewSQL(fence.SQLConfig{Dialect: d.dialect})
	must(t, err)
	execute(t, d.db, guard.Schema())

	for _, want := range []string{"0", "1"} {
		execute(t, d.db, "SET autocommit = "+want)
		must(t, guard.DoShared(t.Context(), d.db, "r", base, func(*sql.Tx) error { return nil }))
		expect(t, "after a commit", fmt.Sprint(d.queryInt(t, "SELECT @@autocommit")), want)
	}

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	err = guard.Do(ctx, d.db, "cancelled", base, func(*sql.Tx) error {
		cancel()
		return nil
	})

	written := d.queryInt(t, "SELECT COUNT(*) FROM fencing_tokens WHERE resource_name = 'cancelled'")
	if !errors.Is(err, context.Canceled) || written != 0 {
		t.Errorf("got %v and %d rows, want the context's error and none", err, written)
	}
	expect(t, "after a cancellation", fmt.Sprint(d.queryInt(t, "SELECT @@autocommit")), "1")
}
