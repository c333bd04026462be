package lockcore

import (
	"errors"
	"testing"
	"time"
)

// standbyKeys fill several pages.
const standbyKeys = 4 * perPage

// fillStandby replays many keys of several identities. The keys are evenly split between held, held
// with waiters, free with waiters, and released. The leases have less than a second left.
func fillStandby(t *testing.T, table *testTable) {
	t.Helper()
	for i := range standbyKeys {
		key, token := append(numbered(i), make([]byte, i%5*10)...), uint64(i+1)
		owner := &Owner{Client: "ann", Identity: []string{"blue", "red", ""}[i%3]}
		left := time.Duration(i*37%1000) * time.Millisecond
		err := table.FollowGrant(0, &Held{Key: key, Token: token, Owner: owner, Lease: time.Minute, Left: left})
		for tag := range uint64(i % 2 * 2) {
			err = errors.Join(err, table.FollowQueue(0, &Waiting{Key: key, Owner: owner, Tag: tag + 1, Lease: 1, Left: Forever}))
		}
		if err != nil {
			t.Fatal(err)
		}
		if i%4 >= 2 {
			table.FollowRelease(key, token)
		}
	}
	check(t, table)
}

func TestProlongExtendsEachOfManyLeases(t *testing.T) {
	t.Parallel()
	table, _ := newTestTable(t)
	fillStandby(t, table)
	table.Promote(0)
	for _, floor := range []time.Duration{time.Second, 2 * time.Second} {
		effects := table.ProlongUnlessFinal(0, func(time.Duration) time.Duration { return floor })
		if len(effects) != standbyKeys/2 || table.Due() != Instant(floor) {
			t.Fatalf("%d of %d leases were extended to %s, and the first ends after %s",
				len(effects), standbyKeys/2, floor, time.Duration(table.Due()))
		}
	}
}

func TestClearReturnsTheQuotaOfKeysInEveryState(t *testing.T) {
	t.Parallel()
	table, quota := newTestTable(t)
	for range 3 {
		fillStandby(t, table)
		if waiters := table.counters.waiters.used; quota.used != standbyKeys*3/4 || waiters != standbyKeys {
			t.Fatalf("%d keys and %d waiters are counted, want %d and %d", quota.used, waiters, standbyKeys*3/4, standbyKeys)
		}
		if err := table.counters.clearAndCheck(table.Table); err != nil {
			t.Fatal(err)
		}
	}
}

func TestPromoteRestartsEveryGracePeriod(t *testing.T) {
	t.Parallel()
	table, _ := newTestTable(t)
	fillStandby(t, table)
	now := Instant(0)
	for range 3 {
		table.Demote(now)
		now = now.Add(time.Hour)
		table.Promote(now)
		now = now.Add(highLimits.Grace - 1)
		if table.Tick(now); table.Waiting() != standbyKeys {
			t.Fatalf("%d of %d waiters are left before the grace is over", table.Waiting(), standbyKeys)
		}
	}
	if table.Tick(now + 1); table.Waiting() != 0 {
		t.Errorf("%d waiters are left after the grace", table.Waiting())
	}
}

func TestStandbyFreesKeyAfterLastWaiter(t *testing.T) {
	t.Parallel()
	table, _ := newTestTable(t)
	owner := &Owner{Client: "ann"}
	for i := range 3 * recentKeys {
		if err := table.FollowQueue(0, &Waiting{Key: numbered(i), Owner: owner, Tag: 1, Lease: 1}); err != nil {
			t.Fatal(err)
		}
		table.FollowLeave(numbered(i), owner, 1)
	}
	if slots := table.locks.size(); slots > 1 {
		t.Errorf("%d slots are in use, want at most the last key's", slots)
	}
}

func TestFollowKeepRejectsInvalidTimes(t *testing.T) {
	t.Parallel()
	table, _, _, token := withHolder(t)
	table.Demote(0)
	for _, c := range []struct{ lease, left time.Duration }{{0, 1}, {-1, 1}, {1, -1}} {
		err := table.FollowKeep(0, []byte("key"), token, c.lease, c.left)
		if !errors.Is(err, ErrBadSnapshot) || table.Due() != Instant(time.Hour) {
			t.Errorf("FollowKeep(%+v) = %v with the lease ending at %d, want ErrBadSnapshot and no change", c, err, table.Due())
		}
	}
}
