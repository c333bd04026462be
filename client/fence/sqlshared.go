package fence

import (
	"context"
	"crypto/sha256"
	"database/sql"
	"fmt"
)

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
	return transact(ctx, db, func(tx *sql.Tx) error { return s.CheckShared(ctx, tx, resource, token) }, fn)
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
