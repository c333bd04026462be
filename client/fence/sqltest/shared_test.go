package sqltest

import (
	"database/sql"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/caddylock/caddylock/client/fence"
)

// use makes one guarded write. Multiples of 4 are exclusive tokens, and the others are shared.
func (d *database) use(db *sql.DB, resource string, token uint64) error {
	ctx := d.t.Context()
	if token%4 == 0 {
		return d.write(ctx, db, resource, token)
	}
	return d.guard.DoShared(ctx, db, resource, token, func(tx *sql.Tx) error { return recordWrite(ctx, tx, resource, token) })
}

// A program without shared locks reads and writes only the resource's own row.
func TestSharedHoldersBesideOlderProgram(t *testing.T) {
	t.Parallel()
	eachDialect(t, func(t *testing.T, d *database) {
		resource := strings.Repeat("r", fence.MaxResourceBytes)
		expect := func(want error, tokens ...uint64) {
			t.Helper()
			for _, token := range tokens {
				if err := d.use(d.db, resource, token); !errors.Is(err, want) {
					t.Errorf("token %d: got %v, want %v", token, err, want)
				}
			}
		}
		d.exec("INSERT INTO fencing_tokens VALUES (?, 4)", resource)
		expect(fence.ErrStale, 3)
		expect(nil, 6, 7, 5)
		expect(fence.ErrStale, 3, 4)
		if got := d.storedToken(resource); got != 7 {
			t.Errorf("the older program sees the token %d, want 7", got)
		}
		d.exec("UPDATE fencing_tokens SET token = 8 WHERE resource_name = ?", resource)
		expect(fence.ErrStale, 7)
		expect(nil, 10, 9)
		expect(fence.ErrStale, 7, 8)
	})
}

func TestOnlySharedHoldersOvertakeEachOther(t *testing.T) {
	t.Parallel()
	eachDialect(t, func(t *testing.T, d *database) {
		var all sync.WaitGroup
		var granted atomic.Uint64
		for range writers {
			db := d.connect(waitIfBusy)
			all.Go(func() {
				for token := granted.Add(1); token <= tokens; token = granted.Add(1) {
					for _, sent := range []uint64{token + 2, token} {
						if err := d.use(db, "a", sent); err != nil && !errors.Is(err, fence.ErrStale) {
							t.Errorf("token %d: %v", sent, err)
						}
					}
				}
			})
		}
		all.Wait()
		const late = `SELECT count(*) FROM writes AS late JOIN writes AS earlier
ON late.number > earlier.number AND late.token < earlier.token AND (late.token % 4 = 0 OR earlier.token % 4 = 0)`
		if n, stored := d.queryInt(late), d.storedToken("a"); n != 0 || stored != tokens+2 {
			t.Errorf("got %d pairs in the wrong order and the token %d, want 0 and %d", n, stored, tokens+2)
		}
	})
}
