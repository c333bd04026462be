package fence

import (
	"cmp"
	"context"
	"crypto/sha256"
	"database/sql"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode/utf8"
)

// DefaultTable is the default of SQLConfig.Table.
const DefaultTable = "fencing_tokens"

// MaxResourceBytes is the longest resource name that a [SQL] guard accepts. It fits a key column in
// every database. Hash longer names.
const MaxResourceBytes = 255

// ErrBadResource means that a [SQL] guard cannot store a resource name, because it is empty, is
// longer than [MaxResourceBytes], is not UTF-8 or contains a NUL.
var ErrBadResource = errors.New("invalid resource name")

// Tx is the transaction of a guarded write: a [*sql.Tx], or a [*sql.Conn] on which the caller has
// begun a transaction. [SQL.Check] rejects a [*sql.DB].
type Tx interface {
	ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error)
	QueryRowContext(ctx context.Context, query string, args ...any) *sql.Row
}

// SQLConfig configures a [SQL] guard.
type SQLConfig struct {
	Dialect Dialect
	// Table is the name of the token table, optionally as schema.table. Each part has at most 63
	// letters, digits and underscores. Empty means DefaultTable.
	Table string
	// Placeholder returns the placeholder for the nth parameter, counted from 1. Set it only if the
	// driver needs another form than the dialect's.
	Placeholder func(n int) string
}

// SQL guards writes to a database. It keeps one row per resource in a token table, and updates it
// in the transaction of the write. It is safe for concurrent use.
//
// A check first raises the row's token, which locks the row until the transaction ends, and only
// then reads the result. Any other transaction for the resource waits at its own check and then
// sees the outcome. This is correct under READ COMMITTED and all stricter levels. Reading first
// would take no lock, so a greater token could commit between the read and the write. An equal
// token also updates the row, in order to lock it.
//
// Call [SQL.Check] first in the transaction. Data read before the check may be stale when it
// returns.
//
// A rollback undoes the token together with the writes. A stalled transaction blocks all others for
// its resource. Set a transaction timeout in the database, because a paused program cannot enforce
// its own.
type SQL struct {
	dialect    Dialect
	table      string
	statements statements
}

var tableName = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_]{0,62}(\.[A-Za-z_][A-Za-z0-9_]{0,62})?$`)

// NewSQL returns a guard. It does not access the database. Create the table with [SQL.Schema].
func NewSQL(config SQLConfig) (*SQL, error) {
	config.Table = cmp.Or(config.Table, DefaultTable)
	if !tableName.MatchString(config.Table) {
		return nil, fmt.Errorf("create sql fence: invalid table name %q", config.Table)
	}
	statements, known := dialects[config.Dialect]
	if !known {
		return nil, fmt.Errorf("create sql fence: unknown dialect %d", config.Dialect)
	}
	return &SQL{dialect: config.Dialect, table: config.Table, statements: statements.expand(config.Table, config.Placeholder)}, nil
}

// Schema returns the statement that creates the token table. If the table exists, the statement
// does nothing, except in [Standard] and [Oracle], where it fails.
//
// Each row holds the greatest token of one resource. Deleting a row removes the protection, so do
// that only for resources that can never be written again. If the database ignores case or trailing
// spaces in comparisons, as SQL Server does with spaces, names that differ only in those share a
// row. The holder of one may then be rejected because of the other. [SQL.CheckShared] adds rows of
// its own.
func (s *SQL) Schema() string { return s.statements.schema }

// Check admits tx to write to a resource, unless a greater token has been committed. No other
// transaction is admitted to the resource until tx ends.
//
// The error matches [ErrStale], [ErrBadToken], [ErrBadResource] or a database error. After any
// error the caller must roll back. A database error says nothing about the token, and the
// transaction may be retried from the start. Typical causes are a deadlock, a serialization
// failure, a busy database and, in [Standard], a duplicate key.
func (s *SQL) Check(ctx context.Context, tx Tx, resource string, token uint64) error {
	if err := validateCheck(tx, resource, token); err != nil {
		return err
	}
	greatest, err := s.statements.raise(ctx, tx, s.statements, resource, int64(token))
	if err != nil {
		return s.checkFailed(resource, err)
	}
	return compare(resource, token, greatest)
}

func (s *SQL) checkFailed(resource string, err error) error {
	return fmt.Errorf("check fencing token of %q in %s: %w", resource, s.table, err)
}

// Do begins a transaction, calls [SQL.Check], runs fn and commits. If the check fails, fn does not
// run. If fn returns an error or panics, Do rolls back. fn must do all its work through tx. As with
// any transaction, a commit that returns an error may have succeeded.
//
// In [MySQL], fn can go on after a deadlock has undone the check and its earlier writes. So Do turns
// off autocommit while it runs, and checks again before the commit.
func (s *SQL) Do(ctx context.Context, db *sql.DB, resource string, token uint64, fn func(tx *sql.Tx) error) error {
	return s.transact(ctx, db, func(tx *sql.Tx) error { return s.Check(ctx, tx, resource, token) }, fn)
}

func (s *SQL) transact(ctx context.Context, db *sql.DB, check, fn func(tx *sql.Tx) error) error {
	if s.dialect == MySQL {
		return transactInMySQL(ctx, db, check, fn)
	}
	return transact(ctx, db, check, fn)
}

// beginner is a *sql.DB or a *sql.Conn.
type beginner interface {
	BeginTx(ctx context.Context, opts *sql.TxOptions) (*sql.Tx, error)
}

func transact(ctx context.Context, db beginner, check, fn func(tx *sql.Tx) error) error {
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return fmt.Errorf("begin fenced transaction: %w", err)
	}
	defer func() { _ = tx.Rollback() }()
	if err := check(tx); err != nil {
		return err
	}
	if err := fn(tx); err != nil {
		return err
	}
	if err := tx.Commit(); err != nil {
		if errors.Is(err, sql.ErrTxDone) && ctx.Err() != nil {
			err = fmt.Errorf("%w (%w)", err, ctx.Err())
		}
		return fmt.Errorf("commit fenced transaction: %w", err)
	}
	return nil
}

// compare checks a token against the value of its row after the raise.
func compare(resource string, token uint64, greatest int64) error {
	switch {
	case greatest == int64(token):
		return nil
	case greatest > int64(token):
		return &StaleError{Resource: resource, Token: token, Greatest: uint64(greatest)}
	default:
		return fmt.Errorf("check fencing token of %q: the row has %d after it was raised to %d", resource, greatest, token)
	}
}

func validateCheck(tx Tx, resource string, token uint64) error {
	if err := validateToken(token); err != nil {
		return err
	}
	if err := validateResource(resource); err != nil {
		return err
	}
	if _, pool := tx.(*sql.DB); pool {
		return errors.New("check fencing token: a *sql.DB is not a transaction")
	}
	return nil
}

func validateResource(resource string) error {
	switch {
	case resource == "":
		return fmt.Errorf("%w: it is empty", ErrBadResource)
	case len(resource) > MaxResourceBytes:
		return fmt.Errorf("%w: %d bytes exceed the limit of %d", ErrBadResource, len(resource), MaxResourceBytes)
	case !utf8.ValidString(resource) || strings.ContainsRune(resource, 0):
		return fmt.Errorf("%w: %q is not valid UTF-8 or contains a NUL", ErrBadResource, resource)
	default:
		return nil
	}
}

// lowestToken rejects no token. Raising a row to it locks and reads the row without changing it.
const lowestToken = 1

// CheckShared is [SQL.Check] for the holder of a shared lock. It admits tx unless a greater token
// has been committed through Check. Commit tx even if it only reads, because a rollback forgets the
// token. Shared transactions of one resource also run one at a time.
//
// The holder of an exclusive lock must use Check, even to read. The table takes the kind of a token
// from its first check, so the holder's later writes would not reject former shared holders.
//
// CheckShared needs no other table, column or right than Check. It adds two rows for the resource,
// named "fence:shared:" and "fence:exclusive:" followed by the SHA-256 of its name in hexadecimal.
func (s *SQL) CheckShared(ctx context.Context, tx Tx, resource string, token uint64) error {
	if err := validateCheck(tx, resource, token); err != nil {
		return err
	}
	exclusive, err := s.raiseShared(ctx, tx, resource, int64(token))
	if err != nil {
		return s.checkFailed(resource, err)
	}
	return compare(resource, token, max(exclusive, int64(token)))
}

// DoShared is [SQL.Do] with [SQL.CheckShared] as its check.
func (s *SQL) DoShared(ctx context.Context, db *sql.DB, resource string, token uint64, fn func(tx *sql.Tx) error) error {
	return s.transact(ctx, db, func(tx *sql.Tx) error { return s.CheckShared(ctx, tx, resource, token) }, fn)
}

// raiseShared records a shared token and returns the greatest exclusive one.
//
// The resource's own row has the greatest token of either kind. Exclusive checks use no other row,
// so programs that know nothing of shared locks can use the same table. The shared row repeats the
// last token that a shared check put there. If the two differ, an exclusive check came later, and
// its token is saved in the exclusive row before it is overwritten.
func (s *SQL) raiseShared(ctx context.Context, tx Tx, resource string, token int64) (exclusive int64, err error) {
	raise := func(row string, to int64) (result int64) {
		if err == nil {
			result, err = s.statements.raise(ctx, tx, s.statements, row, to)
		}
		return result
	}
	sum := sha256.Sum256([]byte(resource))
	sharedRow, exclusiveRow := fmt.Sprintf("fence:shared:%x", sum), fmt.Sprintf("fence:exclusive:%x", sum)

	greatest := raise(resource, lowestToken) // The lock on this row guards the other two.
	if raise(sharedRow, lowestToken) == greatest {
		exclusive = raise(exclusiveRow, lowestToken)
	} else {
		exclusive = raise(exclusiveRow, greatest)
	}
	if token > greatest {
		raise(resource, token)
		raise(sharedRow, token)
	}
	return exclusive, err
}
