package replication

import (
	"math"
	"testing"

	"github.com/caddylock/caddylock/lockcore"
)

func TestShardTimeIsMonotonic(t *testing.T) {
	t.Parallel()
	h := startedHost(t)
	h.node.trustedUntil.Store(math.MaxInt64)
	s := &h.node.shards[0]
	for _, told := range []struct{ now, want lockcore.Instant }{{1 << 50, 1 << 50}, {5, 1 << 50}, {1<<50 + 1, 1<<50 + 1}} {
		at, ok := s.lock(told.now)
		s.mu.Unlock()
		if at != told.want || !ok {
			t.Errorf("locked at %d: got time %d (deciding: %t), want %d", told.now, at, ok, told.want)
		}
	}
}

func TestKeysMapToStableShards(t *testing.T) {
	t.Parallel()
	first, second := NewNode(), NewNode()
	used := make(map[int]bool)
	for i := range 10_000 {
		key := []byte{byte(i), byte(i >> 8)}
		at := indexOf(first, key)
		if indexOf(second, key) != at {
			t.Fatalf("%q maps to different shards on two nodes", key)
		}
		used[at] = true
	}
	if len(used) != numShards {
		t.Errorf("10000 keys use %d shards, want %d", len(used), numShards)
	}
}

func indexOf(n *Node, key []byte) int {
	for i := range n.shards {
		if n.shardOf(key) == &n.shards[i] {
			return i
		}
	}
	return -1
}

func TestShardArmsTimerForConnectionsClosedWhileFrozen(t *testing.T) {
	t.Parallel()
	h := startedHost(t)
	s, gone := h.node.shardOf([]byte("k")), new(Conn)
	now, _ := s.lock(h.node.now())
	for tag := range uint64(2) {
		s.table.Acquire(now, &lockcore.Acquire{
			Conn: gone, Owner: &lockcore.Owner{Client: "c"}, Tag: tag + 1, Wait: lockcore.Forever, Lease: lockcore.Forever, Key: []byte("k"),
		})
	}
	s.departed = append(s.departed, gone)
	s.mu.Unlock()

	s.lock(now) // as for a request that is then dropped
	defer s.mu.Unlock()
	if due := s.table.Due(); due == lockcore.Never || s.armed > due {
		t.Errorf("the grace period ends at %d, but the timer is set for %d", due, s.armed)
	}
}
