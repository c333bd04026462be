package replication

import (
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/peer"
)

func TestCheckIdleNamesEachKindOfLeak(t *testing.T) {
	t.Parallel()
	heldBack := &Conn{out: outbox{buf: []byte("P\n"), held: []heldFrom{{number: 1}}}}
	for want, leak := range map[string]func(n *Node){
		"keys":                       func(n *Node) { n.quota.Force() },
		"acquires that wait":         func(n *Node) { n.waiters.Force() },
		"is counted 1 keys":          func(n *Node) { n.identities.of("").ForceKey(0) },
		"connections: 1 left":        func(n *Node) { n.conns.open.PushBack(&Conn{}) },
		"closing connections":        func(n *Node) { n.conns.leaving++ },
		"connections of clients":     func(n *Node) { n.conns.clients++ },
		"connections of identities":  func(n *Node) { n.conns.accountOf("backup").conns.PushBack(&Conn{}) },
		"connections of visitors":    func(n *Node) { n.conns.silent.Add("", &Conn{}) },
		"connections by network":     func(n *Node) { n.conns.networks["192.0.2.1"] = 0 },
		"turned away":                func(n *Node) { n.away.Add(1) },
		"audit trail":                func(n *Node) { n.trail.heldUp = map[*Conn]struct{}{{}: {}} },
		"connected clients":          func(n *Node) { n.clients.open([]byte("anna"), 1, &Conn{}) },
		"absent clients":             func(n *Node) { n.clients.named([]byte("anna")) },
		"bytes of connections":       func(n *Node) { n.memory.take(memoryOfConns, 1) },
		"bytes of parked requests":   func(n *Node) { n.memory.take(memoryOfRequests, 1) },
		"bytes of replies":           func(n *Node) { n.memory.take(memoryOfReplies, -1) },
		"bytes of held-back replies": func(n *Node) { n.hold.waiting = []heldConn{{heldBack, 1}} },
		"is acknowledged":            func(n *Node) { n.hold.waiting = []heldConn{{&Conn{}, 1}} },
		"watchers":                   func(n *Node) { n.hub.watchers = map[*Watcher]struct{}{{}: {}} },
		"links":                      func(n *Node) { n.pulling.Store(&peer.Link{}, &link{}) },
		"timers":                     func(n *Node) { n.shards[numShards-1].timer = time.NewTimer(time.Hour) },
		"waiters of closed connections": func(n *Node) {
			a := lockcore.Acquire{Conn: &Conn{}, Owner: &lockcore.Owner{}, Lease: time.Hour, Wait: time.Hour, Key: []byte("k")}
			n.shards[0].table.Acquire(1, &a)
			n.shards[0].table.Acquire(1, &a)
		},
	} {
		n := NewNode()
		n.phase = ended
		if err := n.CheckIdle(); err != nil {
			t.Fatal(err)
		}
		leak(n)
		for range 2 { // Tests poll, so a check must not remove the leak.
			if err := n.CheckIdle(); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("CheckIdle returned %v, want an error with %q", err, want)
			}
		}
	}
}
