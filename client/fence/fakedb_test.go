package fence

import (
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"io"
	"strings"
)

// fakeDB is a database driver that records statements. Every Exec reports affected rows and every
// query returns row, unless err is set.
type fakeDB struct {
	affected   int64
	row        int64
	err        error
	statements []string
	// beginErr and commitErr fail those steps. ended records how each transaction ended.
	beginErr, commitErr error
	ended               []string
}

var (
	_ driver.Connector      = (*fakeDB)(nil)
	_ driver.ExecerContext  = fakeConn{}
	_ driver.QueryerContext = fakeConn{}
)

func (s *fakeDB) Connect(context.Context) (driver.Conn, error) { return fakeConn{s}, nil }
func (s *fakeDB) Driver() driver.Driver                        { return nil }

func (s *fakeDB) record(query string, args []driver.NamedValue) {
	texts := make([]string, len(args))
	for i, arg := range args {
		texts[i] = fmt.Sprintf("%#v", arg.Value)
	}
	s.statements = append(s.statements, fmt.Sprintf("%s [%s]", query, strings.Join(texts, " ")))
}

type fakeConn struct{ *fakeDB }

func (c fakeConn) ExecContext(_ context.Context, query string, args []driver.NamedValue) (driver.Result, error) {
	c.record(query, args)
	return driver.RowsAffected(c.affected), c.err
}

func (c fakeConn) QueryContext(_ context.Context, query string, args []driver.NamedValue) (driver.Rows, error) {
	c.record(query, args)
	if c.err != nil {
		return nil, c.err
	}
	return &fakeRows{token: c.row}, nil
}

func (fakeConn) Prepare(string) (driver.Stmt, error) { return nil, errors.ErrUnsupported }
func (fakeConn) Close() error                        { return nil }
func (c fakeConn) Begin() (driver.Tx, error)         { return fakeTx(c), c.beginErr }

type fakeTx struct{ *fakeDB }

func (tx fakeTx) Commit() error {
	tx.ended = append(tx.ended, "commit")
	return tx.commitErr
}

func (tx fakeTx) Rollback() error {
	tx.ended = append(tx.ended, "rollback")
	return nil
}

// fakeRows is a result of one row with one token.
type fakeRows struct {
	token int64
	read  bool
}

func (*fakeRows) Columns() []string { return []string{"token"} }
func (*fakeRows) Close() error      { return nil }

func (r *fakeRows) Next(dest []driver.Value) error {
	if r.read {
		return io.EOF
	}
	r.read = true
	dest[0] = r.token
	return nil
}
