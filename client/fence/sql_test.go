package fence

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
)

func TestNewSQLRejectsInvalidTableNames(t *testing.T) {
	t.Parallel()
	for _, table := range []string{
		"a b", "a;drop table b", `a"`, "a`", "a'", "a.b.c", ".a", "a.", "1a", "a-b", "a\n", "a--", "\u00e4", "{table}",
		strings.Repeat("a", 64),
	} {
		if _, err := NewSQL(SQLConfig{Dialect: Postgres, Table: table}); err == nil {
			t.Errorf("table %q was accepted", table)
		}
	}
	for _, table := range []string{"", "tokens", "_x9", "public.Tokens", strings.Repeat("a", 63)} {
		if _, err := NewSQL(SQLConfig{Dialect: Postgres, Table: table}); err != nil {
			t.Errorf("table %q: %v", table, err)
		}
	}
}

func TestNewSQLRejectsUnknownDialects(t *testing.T) {
	t.Parallel()
	for _, dialect := range []Dialect{0, -1, Oracle + 1} {
		if _, err := NewSQL(SQLConfig{Dialect: dialect}); err == nil {
			t.Errorf("dialect %d was accepted", dialect)
		}
	}
}

const postgresUpsert = `INSERT INTO app.tokens AS kept (resource_name, token) VALUES ($1, $2)
ON CONFLICT (resource_name) DO UPDATE
SET token = CASE WHEN kept.token < excluded.token THEN excluded.token ELSE kept.token END
RETURNING token ["a" 5]`

const mysqlUpsert = `INSERT INTO app.tokens (resource_name, token) VALUES (?, ?)
ON DUPLICATE KEY UPDATE token = GREATEST(token, ?) ["a" 5 5]`

const standardUpdate = `UPDATE app.tokens SET token = CASE WHEN token < @p1 THEN @p2 ELSE token END
WHERE resource_name = @p3 [5 5 "a"]`

// The number of affected rows that MySQL reports must not change the outcome.
func TestSQLStatements(t *testing.T) {
	t.Parallel()
	const mysqlSelect = `SELECT token FROM app.tokens WHERE resource_name = ? FOR UPDATE ["a"]`
	const standardSelect = `SELECT token FROM app.tokens WHERE resource_name = @p1 ["a"]`
	const standardInsert = `INSERT INTO app.tokens (resource_name, token) VALUES (@p1, @p2) ["a" 5]`
	for _, test := range []struct {
		name     string
		dialect  Dialect
		affected int64
		row      int64
		want     []string
		stale    bool
	}{
		{"postgres admits", Postgres, 0, 5, []string{postgresUpsert}, false},
		{"postgres rejects", Postgres, 0, 6, []string{postgresUpsert}, true},
		{"mysql admits first", MySQL, 1, 5, []string{mysqlUpsert, mysqlSelect}, false},
		{"mysql admits greater", MySQL, 2, 5, []string{mysqlUpsert, mysqlSelect}, false},
		{"mysql admits equal", MySQL, 0, 5, []string{mysqlUpsert, mysqlSelect}, false},
		{"mysql rejects", MySQL, 0, 6, []string{mysqlUpsert, mysqlSelect}, true},
		{"mysql rejects and counts matches", MySQL, 1, 6, []string{mysqlUpsert, mysqlSelect}, true},
		{"standard admits first", Standard, 0, 0, []string{standardUpdate, standardInsert}, false},
		{"standard admits", Standard, 1, 5, []string{standardUpdate, standardSelect}, false},
		{"standard rejects", Standard, 1, 6, []string{standardUpdate, standardSelect}, true},
		{"sql server admits first", SQLServer, 0, 0, []string{standardUpdate, standardInsert}, false},
		{"sql server rejects", SQLServer, 1, 6, []string{standardUpdate, standardSelect}, true},
		{"oracle admits", Oracle, 1, 5, []string{asOracle(standardUpdate), asOracle(standardSelect)}, false},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			config := SQLConfig{Dialect: test.dialect, Table: "app.tokens"}
			if test.dialect == Standard {
				config.Placeholder = func(n int) string { return fmt.Sprintf("@p%d", n) }
			}
			db := &fakeDB{affected: test.affected, row: test.row}
			err := checkOnce(t, config, db)
			if got, want := strings.Join(db.statements, "\n"), strings.Join(test.want, "\n"); got != want {
				t.Errorf("got statements\n%s\nwant\n%s", got, want)
			}
			if test.stale != errors.Is(err, ErrStale) || !test.stale && err != nil {
				t.Errorf("got %v, want stale %t", err, test.stale)
			}
		})
	}
}

func asOracle(statement string) string { return strings.ReplaceAll(statement, "@p", ":") }

// SQL Server stores 日本 as ?? in a VARCHAR column, and Oracle has no BIGINT.
func TestSchemasOfSQLServerAndOracle(t *testing.T) {
	t.Parallel()
	for dialect, want := range map[Dialect]string{
		SQLServer: `IF OBJECT_ID(N'app.tokens', N'U') IS NULL
CREATE TABLE app.tokens (
	resource_name NVARCHAR(255) COLLATE Latin1_General_BIN2 NOT NULL PRIMARY KEY,
	token BIGINT NOT NULL
)`,
		Oracle: `CREATE TABLE app.tokens (
	resource_name VARCHAR2(255 BYTE) NOT NULL PRIMARY KEY,
	token NUMBER(19) NOT NULL
)`,
	} {
		guard, err := NewSQL(SQLConfig{Dialect: dialect, Table: "app.tokens"})
		if err != nil {
			t.Fatal(err)
		}
		if got := guard.Schema(); got != want {
			t.Errorf("dialect %d: got schema\n%s\nwant\n%s", dialect, got, want)
		}
	}
}

// checkOnce checks token 5 of resource "a" in a transaction of db.
func checkOnce(t *testing.T, config SQLConfig, db *fakeDB) error {
	t.Helper()
	guard, err := NewSQL(config)
	if err != nil {
		t.Fatal(err)
	}
	pool := sql.OpenDB(db)
	defer func() { _ = pool.Close() }()
	tx, err := pool.Begin()
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = tx.Rollback() }()
	return guard.Check(t.Context(), tx, "a", 5)
}

func TestSQLFailsIfRowWasNotRaised(t *testing.T) {
	t.Parallel()
	err := checkOnce(t, SQLConfig{Dialect: Postgres}, &fakeDB{row: 4})
	if err == nil || errors.Is(err, ErrStale) {
		t.Errorf("got %v, want an error that is not ErrStale", err)
	}
}

func TestSQLReturnsDatabaseErrors(t *testing.T) {
	t.Parallel()
	failure := errors.New("serialization failure")
	for _, dialect := range []Dialect{Postgres, SQLite, MySQL, Standard, SQLServer, Oracle} {
		if err := checkOnce(t, SQLConfig{Dialect: dialect}, &fakeDB{affected: 1, row: 5, err: failure}); !errors.Is(err, failure) {
			t.Errorf("dialect %d: got %v, want %v", dialect, err, failure)
		}
	}
}

func TestSQLRejectsBadArgumentsWithoutQuery(t *testing.T) {
	t.Parallel()
	guard, err := NewSQL(SQLConfig{Dialect: SQLite})
	if err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		resource string
		token    uint64
		want     error
	}{
		{"a", 0, ErrBadToken},
		{"a", MaxToken + 1, ErrBadToken},
		{"", 1, ErrBadResource},
		{strings.Repeat("a", MaxResourceBytes+1), 1, ErrBadResource},
		{"\xff", 1, ErrBadResource},
		{"a\x00", 1, ErrBadResource},
	} {
		if err := guard.Check(context.Background(), nil, test.resource, test.token); !errors.Is(err, test.want) {
			t.Errorf("Check(%q, %d) = %v, want %v", test.resource, test.token, err, test.want)
		}
	}
}

func TestSQLCheckRejectsDB(t *testing.T) {
	t.Parallel()
	guard, err := NewSQL(SQLConfig{Dialect: SQLite})
	if err != nil {
		t.Fatal(err)
	}
	db := &fakeDB{row: 5}
	pool := sql.OpenDB(db)
	defer func() { _ = pool.Close() }()
	if err := guard.Check(t.Context(), pool, "a", 5); err == nil || len(db.statements) != 0 {
		t.Errorf("got %v after %q, want an error and no statement", err, db.statements)
	}
}

func TestSQLDoEndsItsTransactionOnEveryExit(t *testing.T) {
	t.Parallel()
	failure := errors.New("failure")
	succeed := func() error { return nil }
	for name, test := range map[string]struct {
		db    fakeDB
		work  func() error // nil if it must not run
		want  error
		ended string
	}{
		"success":      {fakeDB{row: 5}, succeed, nil, "commit"},
		"begin fails":  {fakeDB{beginErr: failure}, nil, failure, ""},
		"check fails":  {fakeDB{err: failure}, nil, failure, "rollback"},
		"stale token":  {fakeDB{row: 6}, nil, ErrStale, "rollback"},
		"work fails":   {fakeDB{row: 5}, func() error { return failure }, failure, "rollback"},
		"work panics":  {fakeDB{row: 5}, func() error { panic(failure) }, failure, "rollback"},
		"commit fails": {fakeDB{row: 5, commitErr: failure}, succeed, failure, "commit"},
	} {
		t.Run(name, func(t *testing.T) {
			guard, err := NewSQL(SQLConfig{Dialect: Postgres})
			if err != nil {
				t.Fatal(err)
			}
			pool := sql.OpenDB(&test.db)
			defer func() { _ = pool.Close() }()
			func() {
				defer func() {
					if panicked, ok := recover().(error); ok {
						err = panicked
					}
				}()
				err = guard.Do(t.Context(), pool, strings.Repeat("a", MaxResourceBytes), 5, func(*sql.Tx) error { return test.work() })
			}()
			if ended := strings.Join(test.db.ended, " "); !errors.Is(err, test.want) || ended != test.ended {
				t.Errorf("got %v and %q, want %v and %q", err, ended, test.want, test.ended)
			}
			if n := pool.Stats().InUse; n != 0 {
				t.Errorf("got %d connections in use, want 0", n)
			}
		})
	}
}

// database/sql rolls back in the background when the context ends. A later commit then fails
// without mentioning the context.
func TestSQLDoReportsContextThatCausedRollback(t *testing.T) {
	t.Parallel()
	for _, cancelled := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			guard, err := NewSQL(SQLConfig{Dialect: Postgres})
			if err != nil {
				t.Fatal(err)
			}
			pool := sql.OpenDB(&fakeDB{row: 5})
			defer func() { _ = pool.Close() }()
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			want := "commit fenced transaction: " + sql.ErrTxDone.Error()
			err = guard.Do(ctx, pool, "a", 5, func(tx *sql.Tx) error {
				if !cancelled {
					return tx.Rollback()
				}
				want += " (context canceled)"
				cancel()
				synctest.Wait()
				return nil
			})
			if !errors.Is(err, sql.ErrTxDone) || errors.Is(err, context.Canceled) != cancelled || err.Error() != want {
				t.Errorf("got %v, want %s", err, want)
			}
		})
	}
}
