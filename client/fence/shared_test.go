package fence

import (
	"context"
	"database/sql"
	"errors"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"reflect"
	"sync/atomic"
	"testing"
	"testing/synctest"
)

func noWork() error { return nil }

// mapSQL is a SQL guard whose table is a map. Package sqltest runs the statements themselves.
type mapSQL struct {
	SQL
	db   *sql.DB
	rows map[string]int64
	// The raise with the number failAt fails.
	raises, failAt int
}

func newMapSQL(t *testing.T) *mapSQL {
	m := &mapSQL{db: sql.OpenDB(new(fakeDB)), rows: make(map[string]int64)}
	t.Cleanup(func() { _ = m.db.Close() })
	m.statements.raise = func(_ context.Context, _ Tx, _ statements, row string, token int64) (int64, error) {
		if m.raises++; m.raises == m.failAt {
			return 0, sql.ErrConnDone
		}
		m.rows[row] = max(m.rows[row], token)
		return m.rows[row], nil
	}
	return m
}

func (m *mapSQL) Do(resource string, token uint64, fn func() error) error {
	return m.SQL.Do(context.Background(), m.db, resource, token, func(*sql.Tx) error { return fn() })
}

func (m *mapSQL) DoShared(resource string, token uint64, fn func() error) error {
	return m.SQL.DoShared(context.Background(), m.db, resource, token, func(*sql.Tx) error { return fn() })
}

func TestRandomHoldersOfBothKinds(t *testing.T) {
	t.Parallel()
	for seed := range uint64(50) {
		checkRandomHolders(t, new(Memory), seed)
		checkRandomHolders(t, newMapSQL(t), seed)
	}
}

func checkRandomHolders(t *testing.T, guard SharedGuard, seed uint64) {
	t.Helper()
	r := rand.New(rand.NewPCG(seed, 0))
	sharedBits, greatest, exclusive := r.Uint64(), map[string]uint64{}, map[string]uint64{}
	for step := range uint64(100) {
		resource, token := []string{"a", "b"}[r.IntN(2)], 1+step/4+r.Uint64N(5)
		shared, do, floor := sharedBits>>token&1 == 1, guard.Do, greatest[resource]
		if shared {
			do, floor = guard.DoShared, exclusive[resource]
		}
		var want error
		switch {
		case token < floor:
			want = &StaleError{Resource: resource, Token: token, Greatest: floor}
		case !shared:
			exclusive[resource] = token
		}
		greatest[resource] = max(greatest[resource], token)
		ran := false
		err := do(resource, token, func() error { ran = true; return nil })
		if !reflect.DeepEqual(err, want) || ran != (want == nil) {
			t.Fatalf("%T, seed %d, step %d, shared = %t: got %v and ran = %t, want %v", guard, seed, step, shared, err, ran, want)
		}
	}
}

func TestSharedCheckErrors(t *testing.T) {
	t.Parallel()
	full, table := &Memory{MaxResources: 1}, newMapSQL(t)
	fail := func() error { return errors.ErrUnsupported }
	for i, c := range []struct{ got, want error }{
		{full.CheckShared("a", 0), ErrBadToken},
		{full.DoShared("a", 2, fail), errors.ErrUnsupported},
		{full.CheckShared("a", 1), nil},
		{full.Check("a", 1), ErrStale},
		{full.Check("a", 3), nil},
		{full.CheckShared("a", 3), nil},
		{full.CheckShared("b", 1), ErrFull},
		{table.DoShared("a", MaxToken+1, noWork), ErrBadToken},
		{table.DoShared("", 1, noWork), ErrBadResource},
		{table.DoShared("a", 1, fail), errors.ErrUnsupported},
	} {
		if !errors.Is(c.got, c.want) {
			t.Errorf("case %d: got %v, want %v", i, c.got, c.want)
		}
	}
}

func TestSharedCheckStopsAtDatabaseError(t *testing.T) {
	t.Parallel()
	for failAt := 1; failAt <= 5; failAt++ {
		m := newMapSQL(t)
		m.failAt = failAt
		if err := m.DoShared("a", 7, noWork); !errors.Is(err, sql.ErrConnDone) || m.raises != failAt {
			t.Errorf("got %v after %d raises, want the error of raise %d", err, m.raises, failAt)
		}
	}
}

// The rows are stored data, which later releases must find.
func TestRowsOfSharedResource(t *testing.T) {
	t.Parallel()
	const sum = "ca978112ca1bbdcafac231b39a23dc4da786eff8147c4e72b9807785afee48bb"
	m := newMapSQL(t)
	m.rows["a"] = 5
	for _, c := range []struct{ token, shared int64 }{{5, 1}, {7, 7}} {
		want := map[string]int64{"a": c.token, "fence:shared:" + sum: c.shared, "fence:exclusive:" + sum: 5}
		if err := m.DoShared("a", uint64(c.token), noWork); err != nil || !reflect.DeepEqual(m.rows, want) {
			t.Errorf("got %v, %v; want %v", m.rows, err, want)
		}
	}
}

func TestSharedCallsOverlapOnlyEachOther(t *testing.T) {
	t.Parallel()
	for name, next := range map[string]func(*Memory){
		"Check":  func(m *Memory) { _ = m.Check("a", 9) },
		"Forget": func(m *Memory) { m.Forget("a") },
	} {
		synctest.Test(t, func(t *testing.T) {
			var m Memory
			var running atomic.Int32
			var returned atomic.Bool
			finish := make(chan error)
			for token := range uint64(3) {
				go func() { _ = m.DoShared("a", token+1, func() error { running.Add(1); return <-finish }) }()
			}
			synctest.Wait()
			go func() { next(&m); returned.Store(true) }()
			synctest.Wait()
			if running.Load() != 3 || returned.Load() {
				t.Errorf("%d shared calls run and %s returned = %t, want 3 and false", running.Load(), name, returned.Load())
			}
			close(finish)
		})
	}
}

func TestSharedCallLeavesNothingAfterPanicOrRejection(t *testing.T) {
	t.Parallel()
	var m Memory
	_ = m.Check("a", 5)
	_ = m.CheckShared("a", 4)
	func() {
		defer func() { _ = recover() }()
		_ = m.DoShared("a", 6, func() error { panic("failed") })
	}()
	if m.Forget("a"); m.Len() != 0 {
		t.Errorf("got %d resources, want 0", m.Len())
	}
}

func TestOnlySharedHandlerReadsMode(t *testing.T) {
	t.Parallel()
	var guard Memory
	plain, shared := Handler(&guard, byPath, new(store)), SharedHandler(&guard, byPath, new(store))
	withMode := func(values ...string) func(http.Header, uint64) {
		return func(h http.Header, token uint64) { SetHeader(h, token); h["Fencing-Mode"] = values }
	}
	r := httptest.NewRequest(http.MethodGet, "/a", nil) // Each step must replace the earlier headers.
	for i, step := range []struct {
		handler http.Handler
		set     func(http.Header, uint64)
		token   uint64
		want    int
	}{
		{plain, SetHeader, 5, 204},
		{shared, SetSharedHeader, 8, 204},
		{shared, SetSharedHeader, 7, 204},
		{shared, withMode("shared"), 7, 204},
		{shared, SetSharedHeader, 4, 412},
		{plain, SetSharedHeader, 7, 412},
		{shared, SetHeader, 6, 412},
		{shared, withMode("exclusive"), 6, 412},
		{shared, withMode("read"), 99, 400},
		{shared, withMode("shared", "shared"), 99, 400},
		{shared, SetSharedHeader, 0, 400},
		{shared, SetHeader, 9, 204},
		{shared, SetSharedHeader, 8, 412},
	} {
		w := httptest.NewRecorder()
		step.set(r.Header, step.token)
		if step.handler.ServeHTTP(w, r); w.Code != step.want {
			t.Errorf("step %d: got %d %q, want %d", i, w.Code, w.Body, step.want)
		}
	}
}
