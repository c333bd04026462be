package shards

import (
	"testing"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/env"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/internal/quota"
	"github.com/caddylock/caddylock/replication/internal/service"
)

type noRecorder struct{}

func (noRecorder) Record([]lockcore.Effect, oplog.Encoded, bool) (uint64, bool) { return 0, false }

// stubConn is a connection that discards its replies.
type stubConn struct{ Receiver }

func (*stubConn) Deliver(*lockcore.Effect, Receiver, uint64) {}

// decidingSet returns shards whose clock lease outlasts the test.
func decidingSet(t testing.TB) *Set {
	e, state, ledger := env.New(env.Real()), service.NewState(), new(quota.Ledger)
	ledger.Configure(e.Options())
	state.Set(service.Status{Mode: service.Deciding})
	state.ExtendClockLease(e.Now(), e.Wall(), lockcore.Forever)
	set := New(e, state, ledger)
	set.SetRecorder(noRecorder{})
	t.Cleanup(set.Suspend)
	return set
}

func TestShardTimeIsMonotonic(t *testing.T) {
	t.Parallel()
	s := decidingSet(t).At(0)
	for _, c := range []struct{ now, want lockcore.Instant }{{1 << 50, 1 << 50}, {5, 1 << 50}, {1<<50 + 1, 1<<50 + 1}} {
		at, ok := s.Lock(c.now)
		s.Unlock()
		if at != c.want || !ok {
			t.Errorf("locked at %d: got time %d (deciding: %t), want %d", c.now, at, ok, c.want)
		}
	}
}

func TestKeysMapToStableShards(t *testing.T) {
	t.Parallel()
	first, second := decidingSet(t), decidingSet(t)
	used := make(map[int]bool)
	for i := range 10_000 {
		key := []byte{byte(i), byte(i >> 8)}
		at := first.Of(key).Index()
		if second.Of(key).Index() != at {
			t.Fatalf("%q maps to different shards on two nodes", key)
		}
		used[at] = true
	}
	if len(used) != Count {
		t.Errorf("10000 keys use %d shards, want %d", len(used), Count)
	}
}

func TestShardArmsTimerForConnectionsClosedWhileFrozen(t *testing.T) {
	t.Parallel()
	set := decidingSet(t)
	s, gone := set.Of([]byte("k")), new(stubConn)
	now, _ := s.Lock(set.env.Now())
	for tag := range uint64(2) {
		s.Table.Acquire(now, &lockcore.Acquire{
			Conn: gone, Owner: &lockcore.Owner{Client: "c"}, Tag: tag + 1, Wait: lockcore.Forever, Lease: lockcore.Forever, Key: []byte("k"),
		})
	}
	s.closedConns = append(s.closedConns, gone)
	s.Unlock()

	s.Lock(now) // as for a request that is then dropped
	defer s.Unlock()
	if due := s.Table.Due(); due == lockcore.Never || s.alarmAt > due {
		t.Errorf("the grace period ends at %d, but the timer is set for %d", due, s.alarmAt)
	}
}
