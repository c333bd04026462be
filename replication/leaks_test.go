package replication

import (
	"testing"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/quota"
	"github.com/caddylock/caddylock/replication/internal/service"
	"github.com/caddylock/caddylock/replication/internal/shards"
	"github.com/caddylock/caddylock/test/nodetest"
)

// leakedConn stands for a closed connection that left a waiter or a delayed reply behind.
type leakedConn struct{ service.DelayedReplies }

func (*leakedConn) DelayedBytes() int { return 1 }

// The tests of each part cover the leaks that only its own code can cause.
func TestCheckIdleNamesEachKindOfLeak(t *testing.T) {
	t.Parallel()
	acquire := func(n *Node) {
		s := n.shards.At(shards.Count - 1)
		at, _ := s.Lock(1)
		s.Table.Acquire(at, &lockcore.Acquire{Conn: &leakedConn{}, Owner: &lockcore.Owner{}, Lease: time.Hour, Wait: time.Hour, Key: []byte("k")})
		s.Commit(nil, shards.Cause{})
	}
	for want, leak := range map[string]func(n *Node){
		"keys":                          func(n *Node) { countOne(&n.ledger.Keys) },
		"waiters":                       func(n *Node) { countOne(&n.ledger.Waiters) },
		"Keys:1":                        func(n *Node) { n.ledger.Of("").ForceKey(0) },
		"connections: 1 left":           func(n *Node) { _, _ = n.Open(new(nodetest.ScriptedConn)) },
		"bytes of connections":          func(n *Node) { n.ledger.Memory.Add(quota.ForConns, 1) },
		"bytes of buffered requests":    func(n *Node) { n.ledger.Memory.Add(quota.ForRequests, 1) },
		"bytes of replies":              func(n *Node) { n.ledger.Memory.Add(quota.ForReplies, -1) },
		"watchers":                      func(n *Node) { n.Watch(Watch{}) },
		"timers":                        acquire,
		"waiters of closed connections": func(n *Node) { acquire(n); acquire(n) },
		"bytes of delayed replies": func(n *Node) {
			n.state.Gate.Advance(0)
			n.state.Gate.AddWaiter(&service.GateWaiter{Replies: &leakedConn{}}, 1)
		},
	} {
		n := NewNode()
		n.phase = stopped
		nodetest.ExpectLeakFound(t, n.CheckIdle, func() { leak(n) }, want)
	}
}

// countOne counts something that no table has.
func countOne(counter *quota.Counter) {
	var credit quota.Credit
	counter.Attach(&credit)
	credit.Force()
}
