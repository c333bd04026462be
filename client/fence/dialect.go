package fence

import (
	"context"
	"strconv"
	"strings"
)

// Dialect selects the statements that a [SQL] guard uses.
type Dialect int

// The supported dialects.
const (
	// Postgres is PostgreSQL 9.5 or later, or a compatible database such as CockroachDB or
	// YugabyteDB. A check takes one statement, with parameters $1, $2.
	Postgres Dialect = iota + 1
	// SQLite is SQLite 3.35 or later. A check takes one statement. Call Check before any read in
	// the transaction, or begin the transaction as IMMEDIATE. Otherwise it fails as busy if another
	// transaction has written in between.
	SQLite
	// MySQL is MySQL or MariaDB with InnoDB. A check takes two statements.
	MySQL
	// Standard is any other database. It uses plain UPDATE, SELECT and INSERT, with ? for
	// parameters unless SQLConfig.Placeholder is set. UPDATE must report matched rows, not only
	// changed ones, and VARCHAR must hold every character of a resource name. If two transactions
	// create the row of a resource concurrently, one fails with a duplicate key and must be
	// retried.
	Standard
	// SQLServer is Microsoft SQL Server 2008 or later, or Azure SQL. It uses the statements of
	// Standard with parameters @p1, @p2. The driver must send strings as NVARCHAR, as go-mssqldb
	// does by default.
	SQLServer
	// Oracle is Oracle Database. It uses the statements of Standard with parameters :1, :2. The
	// character set must be Unicode (AL32UTF8, the default).
	Oracle
)

// statements holds the SQL of a dialect. Until expand replaces them, {table} stands for the table
// name and ? for a parameter.
type statements struct {
	placeholder func(n int) string
	schema      string
	upsert      string
	update      string
	selectOne   string
	insert      string
	// raise sets the resource's row to the greater of its token and the given one, creating the row
	// if necessary, and returns the result. It must lock the row before reading the token, and
	// leave it locked.
	raise func(ctx context.Context, tx Tx, s statements, resource string, token int64) (int64, error)
}

// upsertReturning handles a concurrent insert of the same row, even one outside this transaction's
// snapshot, by waiting for the other transaction. A plain INSERT would fail, which aborts the
// transaction in PostgreSQL.
const upsertReturning = `INSERT INTO {table} AS kept (resource_name, token) VALUES (?, ?)
ON CONFLICT (resource_name) DO UPDATE
SET token = CASE WHEN kept.token < excluded.token THEN excluded.token ELSE kept.token END
RETURNING token`

const createTable = `CREATE TABLE IF NOT EXISTS {table} (
	resource_name VARCHAR(255) NOT NULL PRIMARY KEY,
	token BIGINT NOT NULL
)`

var dialects = map[Dialect]statements{
	Postgres: returning(numbered("$")),
	SQLite:   returning(questionMark),
	MySQL: {
		placeholder: questionMark,
		// Text columns would ignore case and trailing spaces. Engines other than InnoDB have no
		// transactions.
		schema: `CREATE TABLE IF NOT EXISTS {table} (
	resource_name VARBINARY(255) NOT NULL PRIMARY KEY,
	token BIGINT NOT NULL
) ENGINE=InnoDB`,
		upsert: `INSERT INTO {table} (resource_name, token) VALUES (?, ?)
ON DUPLICATE KEY UPDATE token = GREATEST(token, ?)`,
		selectOne: `SELECT token FROM {table} WHERE resource_name = ? FOR UPDATE`,
		raise:     raiseAndSelect,
	},
	Standard: standard(questionMark, `CREATE TABLE {table} (
	resource_name VARCHAR(255) NOT NULL PRIMARY KEY,
	token BIGINT NOT NULL
)`),
	// VARCHAR would store 日本 as ??, which no later statement finds. The collation distinguishes
	// names that differ only in case or accents.
	SQLServer: standard(numbered("@p"), `IF OBJECT_ID(N'{table}', N'U') IS NULL
CREATE TABLE {table} (
	resource_name NVARCHAR(255) COLLATE Latin1_General_BIN2 NOT NULL PRIMARY KEY,
	token BIGINT NOT NULL
)`),
	Oracle: standard(numbered(":"), `CREATE TABLE {table} (
	resource_name VARCHAR2(255 BYTE) NOT NULL PRIMARY KEY,
	token NUMBER(19) NOT NULL
)`),
}

// returning returns the statements for a database whose upsert can return the row.
func returning(placeholder func(n int) string) statements {
	return statements{placeholder: placeholder, schema: createTable, upsert: upsertReturning, raise: raiseReturning}
}

// standard returns the statements that every database understands.
func standard(placeholder func(n int) string, schema string) statements {
	return statements{
		placeholder: placeholder,
		schema:      schema,
		update: `UPDATE {table} SET token = CASE WHEN token < ? THEN ? ELSE token END
WHERE resource_name = ?`,
		selectOne: `SELECT token FROM {table} WHERE resource_name = ?`,
		insert:    `INSERT INTO {table} (resource_name, token) VALUES (?, ?)`,
		raise:     raiseOrInsert,
	}
}

func numbered(prefix string) func(n int) string {
	return func(n int) string { return prefix + strconv.Itoa(n) }
}

func questionMark(int) string { return "?" }

// expand substitutes the table name and the placeholders. A nil placeholder selects the dialect's
// own.
func (s statements) expand(table string, placeholder func(n int) string) statements {
	if placeholder != nil {
		s.placeholder = placeholder
	}
	for _, text := range []*string{&s.schema, &s.upsert, &s.update, &s.selectOne, &s.insert} {
		*text = strings.ReplaceAll(s.replacePlaceholders(*text), "{table}", table)
	}
	return s
}

func (s statements) replacePlaceholders(text string) string {
	var b strings.Builder
	for n := 1; ; n++ {
		before, after, found := strings.Cut(text, "?")
		b.WriteString(before)
		if !found {
			return b.String()
		}
		b.WriteString(s.placeholder(n))
		text = after
	}
}

func raiseReturning(ctx context.Context, tx Tx, s statements, resource string, token int64) (greatest int64, err error) {
	err = tx.QueryRowContext(ctx, s.upsert, resource, token).Scan(&greatest)
	return greatest, err
}

// raiseAndSelect ignores the number of affected rows, because MySQL reports an unchanged row as 0
// or 1 depending on a connection flag. FOR UPDATE reads the current row, whereas a plain SELECT
// under REPEATABLE READ could read an older version.
func raiseAndSelect(ctx context.Context, tx Tx, s statements, resource string, token int64) (greatest int64, err error) {
	if _, err := tx.ExecContext(ctx, s.upsert, resource, token, token); err != nil {
		return 0, err
	}
	err = tx.QueryRowContext(ctx, s.selectOne, resource).Scan(&greatest)
	return greatest, err
}

// raiseOrInsert inserts the row if the UPDATE matched none. It does not SELECT in between, because
// this transaction would hold no lock on a row that appeared meanwhile.
func raiseOrInsert(ctx context.Context, tx Tx, s statements, resource string, token int64) (greatest int64, err error) {
	result, err := tx.ExecContext(ctx, s.update, token, token, resource)
	if err != nil {
		return 0, err
	}
	found, err := result.RowsAffected()
	if err != nil {
		return 0, err
	}
	if found == 0 {
		_, err := tx.ExecContext(ctx, s.insert, resource, token)
		return token, err
	}
	err = tx.QueryRowContext(ctx, s.selectOne, resource).Scan(&greatest)
	return greatest, err
}
