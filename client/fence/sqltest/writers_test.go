package sqltest

import (
	"context"
	"database/sql"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"modernc.org/sqlite"
	sqlitecode "modernc.org/sqlite/lib"

	"github.com/caddylock/caddylock/client/fence"
)

// Each concurrent writer has its own connection. It keeps taking the next token, as if its lease
// had expired, until all tokens are used.
const (
	writers = 8
	tokens  = 200
)

var resources = []string{"a", "b"}

func TestConcurrentWritesNeverGoBackwards(t *testing.T) {
	t.Parallel()
	eachDialect(t, func(t *testing.T, d *database) {
		var all sync.WaitGroup
		var granted, admitted atomic.Int64
		for range writers {
			db := d.connect(waitIfBusy)
			all.Go(func() { d.writeAll(db, &granted, &admitted) })
		}
		all.Wait()
		d.checkOrder()
		if n := d.writes(); n != admitted.Load() {
			t.Errorf("got %d writes in the database, want the %d that were admitted", n, admitted.Load())
		}
	})
}

// writeAll writes twice with every token that it is granted.
func (d *database) writeAll(db *sql.DB, granted, admitted *atomic.Int64) {
	for token := granted.Add(1); token <= tokens; token = granted.Add(1) {
		for _, resource := range slices.Concat(resources, resources) {
			err := d.write(d.t.Context(), db, resource, uint64(token))
			switch {
			case err == nil:
				admitted.Add(1)
			case !errors.Is(err, fence.ErrStale):
				d.t.Errorf("token %d of %q: %v", token, resource, err)
			}
		}
	}
}

// checkOrder checks that no write follows one with a greater token. SQLite has one writer at a
// time, so the row numbers are in commit order.
func (d *database) checkOrder() {
	d.t.Helper()
	const late = `SELECT count(*) FROM writes AS late JOIN writes AS earlier
ON late.resource = earlier.resource AND late.number > earlier.number AND late.token < earlier.token`
	if n := d.queryInt(late); n != 0 {
		d.t.Errorf("%d pairs of writes are in the wrong order", n)
	}
	for _, resource := range resources {
		written := d.queryInt("SELECT max(token) FROM writes WHERE resource = ?", resource)
		if written != tokens || d.storedToken(resource) != tokens {
			d.t.Errorf("%q: got greatest write %d and stored token %d, want %d", resource, written, d.storedToken(resource), tokens)
		}
	}
}

// begin begins a transaction and checks the token, which must be admitted.
func (d *database) begin(resource string, token uint64) *sql.Tx {
	d.t.Helper()
	tx, err := d.db.BeginTx(d.t.Context(), nil)
	if err != nil {
		d.t.Fatal(err)
	}
	if err := d.guard.Check(d.t.Context(), tx, resource, token); err != nil {
		d.t.Fatal(err)
	}
	return tx
}

func isBusy(err error) bool {
	var failure *sqlite.Error
	return errors.As(err, &failure) && failure.Code()&0xff == sqlitecode.SQLITE_BUSY
}

func TestOpenTransactionExcludesOthers(t *testing.T) {
	t.Parallel()
	eachDialect(t, func(t *testing.T, d *database) {
		other := d.connect(failIfBusy)
		tx := d.begin("a", 33)
		for _, token := range []uint64{32, 33, 34} {
			if err := d.write(t.Context(), other, "a", token); !isBusy(err) {
				t.Errorf("token %d during a transaction of 33: got %v, want busy", token, err)
			}
		}
		if err := tx.Commit(); err != nil {
			t.Fatal(err)
		}
		if err := d.write(t.Context(), other, "a", 32); !errors.Is(err, fence.ErrStale) {
			t.Errorf("token 32 after the commit of 33: %v, want ErrStale", err)
		}
		if err := d.write(t.Context(), other, "a", 34); err != nil {
			t.Errorf("token 34 after the commit of 33: %v", err)
		}
	})
}

func TestWaitingTransactionSeesOnlyCommittedToken(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		end  func(tx *sql.Tx) error
		want error
	}{
		"committed":   {(*sql.Tx).Commit, fence.ErrStale},
		"rolled back": {(*sql.Tx).Rollback, nil},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			eachDialect(t, func(t *testing.T, d *database) {
				other, waited := d.connect(waitIfBusy), make(chan error, 1)
				tx := d.begin("a", 40)
				go func() { waited <- d.write(t.Context(), other, "a", 34) }()
				if err := test.end(tx); err != nil {
					t.Error(err)
				}
				if err := <-waited; !errors.Is(err, test.want) {
					t.Errorf("token 34 after one of 40 that was %s: %v, want %v", name, err, test.want)
				}
			})
		})
	}
}

// This is the limit documented at fence.SQLite.
func TestReadBeforeCheckFailsAsBusy(t *testing.T) {
	t.Parallel()
	eachDialect(t, func(t *testing.T, d *database) {
		tx, err := d.connect(waitIfBusy).BeginTx(t.Context(), nil)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = tx.Rollback() }()
		var n int
		if err := tx.QueryRowContext(t.Context(), "SELECT count(*) FROM writes").Scan(&n); err != nil {
			t.Fatal(err)
		}
		d.check(0, step{"a", 34, 0})
		if err := d.guard.Check(t.Context(), tx, "a", 35); !isBusy(err) {
			t.Errorf("a transaction that read before another wrote: %v, want busy", err)
		}
	})
}

func TestImmediateTransactionMayReadFirst(t *testing.T) {
	t.Parallel()
	eachDialect(t, func(t *testing.T, d *database) {
		d.check(0, step{"a", 33, 0})
		ctx, other := t.Context(), d.connect(failIfBusy)
		conn, err := d.db.Conn(ctx)
		if err != nil {
			t.Fatal(err)
		}
		_, began := conn.ExecContext(ctx, "BEGIN IMMEDIATE")
		var n int
		read := conn.QueryRowContext(ctx, "SELECT count(*) FROM writes").Scan(&n)
		if err := d.write(ctx, other, "a", 40); !isBusy(err) {
			t.Errorf("another writer: %v, want busy", err)
		}
		checked, noted := d.guard.Check(ctx, conn, "a", 34), recordWrite(ctx, conn, "a", 34)
		_, committed := conn.ExecContext(ctx, "COMMIT")
		if err := errors.Join(began, read, checked, noted, committed, conn.Close()); err != nil {
			t.Fatal(err)
		}
		if n := d.writes(); n != 2 || d.storedToken("a") != 34 {
			t.Errorf("%d writes and token %d are kept, want 2 and 34", n, d.storedToken("a"))
		}
	})
}

func TestCancelledContextRollsBack(t *testing.T) {
	t.Parallel()
	eachDialect(t, func(t *testing.T, d *database) {
		d.check(0, step{"a", 33, 0})
		ctx, cancel := context.WithCancel(t.Context())
		err := d.guard.Do(ctx, d.db, "a", 40, func(tx *sql.Tx) error {
			defer cancel()
			return recordWrite(ctx, tx, "a", 40)
		})
		if !errors.Is(err, context.Canceled) {
			t.Errorf("got %v, want context.Canceled", err)
		}
		d.check(1, step{"a", 34, 0})
		if n := d.writes(); n != 2 {
			t.Errorf("%d writes are in the database, want 2", n)
		}
	})
}
