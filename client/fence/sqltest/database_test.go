package sqltest

import (
	"context"
	"database/sql"
	"path/filepath"
	"testing"

	_ "modernc.org/sqlite" // the driver

	"github.com/caddylock/caddylock/client/fence"
	"github.com/caddylock/caddylock/test/leaks"
)

func TestMain(m *testing.M) { leaks.Main(m) }

// Connection options. waitIfBusy waits up to a minute for other writers, and skips fsync for speed.
// failIfBusy does not wait.
const (
	waitIfBusy = "?_pragma=journal_mode(wal)&_pragma=busy_timeout(60000)&_pragma=synchronous(off)"
	failIfBusy = "?_pragma=journal_mode(wal)&_pragma=busy_timeout(0)"
)

// dialects holds the dialects that SQLite can execute.
var dialects = map[string]fence.Dialect{"sqlite": fence.SQLite, "standard": fence.Standard}

// eachDialect runs a test with a fresh database for each of the dialects.
func eachDialect(t *testing.T, test func(t *testing.T, d *database)) {
	t.Helper()
	for name, dialect := range dialects {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, newDatabase(t, fence.SQLConfig{Dialect: dialect}))
		})
	}
}

// database is a SQLite file with the token table and a table "writes", which logs the admitted
// writes in order.
type database struct {
	t     *testing.T
	path  string
	guard *fence.SQL
	// db is the test's own connection.
	db *sql.DB
}

func newDatabase(t *testing.T, config fence.SQLConfig) *database {
	t.Helper()
	guard, err := fence.NewSQL(config)
	if err != nil {
		t.Fatal(err)
	}
	d := &database{t: t, path: filepath.Join(t.TempDir(), "test.db"), guard: guard}
	d.db = d.connect(waitIfBusy)
	d.exec(guard.Schema())
	d.exec("CREATE TABLE writes (number INTEGER PRIMARY KEY AUTOINCREMENT, resource TEXT, token INTEGER)")
	return d
}

// connect opens a separate connection to the file.
func (d *database) connect(options string) *sql.DB {
	d.t.Helper()
	db, err := sql.Open("sqlite", "file:"+d.path+options)
	if err != nil {
		d.t.Fatal(err)
	}
	db.SetMaxOpenConns(1)
	d.t.Cleanup(func() { _ = db.Close() })
	return db
}

func (d *database) exec(statement string, args ...any) {
	d.t.Helper()
	if _, err := d.db.ExecContext(d.t.Context(), statement, args...); err != nil {
		d.t.Fatal(err)
	}
}

// queryInt returns the single integer result of a query, or 0 for NULL.
func (d *database) queryInt(query string, args ...any) int64 {
	d.t.Helper()
	var n sql.NullInt64
	if err := d.db.QueryRowContext(d.t.Context(), query, args...).Scan(&n); err != nil {
		d.t.Fatal(err)
	}
	return n.Int64
}

// storedToken returns the resource's token in the token table, or 0.
func (d *database) storedToken(resource string) int64 {
	d.t.Helper()
	return d.queryInt("SELECT max(token) FROM "+fence.DefaultTable+" WHERE resource_name = ?", resource)
}

func (d *database) writes() int64 {
	d.t.Helper()
	return d.queryInt("SELECT count(*) FROM writes")
}

// write makes one guarded write on a connection.
func (d *database) write(ctx context.Context, db *sql.DB, resource string, token uint64) error {
	return d.guard.Do(ctx, db, resource, token, func(tx *sql.Tx) error {
		return recordWrite(ctx, tx, resource, token)
	})
}

func recordWrite(ctx context.Context, tx fence.Tx, resource string, token uint64) error {
	_, err := tx.ExecContext(ctx, "INSERT INTO writes (resource, token) VALUES (?, ?)", resource, int64(token))
	return err
}
