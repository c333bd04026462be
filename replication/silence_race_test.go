package replication

import (
	"strings"
	"testing"
	"time"
)

// The test blocks the check for waiters halfway and closes the connection meanwhile.
func TestHangUpDuringSilenceCheckLeavesNoWaiter(t *testing.T) {
	t.Parallel()
	h := startedHost(t)
	holder, waiter := h.connect(), h.connect()
	token := holder.acquire("30", "k")
	waiter.send("A 30 0 k")
	eventually(t, "the acquire waits", func() bool { return strings.HasSuffix(holder.call("Q k"), " 1 k") })

	conn := connWithWaiters(t, h.node)
	blocked := h.node.shardOf([]byte("k"))
	blocked.mu.Lock()
	looked := make(chan struct{})
	go func() {
		defer close(looked)
		conn.waits()
	}()
	eventually(t, "the check has begun", func() bool { return !conn.mayWait.Load() })
	waiter.hangUp()
	eventually(t, "the handler noticed the end", conn.gone.Load)
	blocked.mu.Unlock()
	<-looked

	eventually(t, "the waiter is removed", func() bool { return strings.HasSuffix(holder.call("Q k"), " 0 k") })
	holder.call("R " + token + " k")
	if got := holder.call("Q k"); got != "Q 0 0 0 k" {
		t.Errorf("got %q, want a free key", got)
	}
	h.check()
}

// connWithWaiters returns the only connection that waits for a lock.
func connWithWaiters(t *testing.T, n *Node) *Conn {
	for _, c := range n.conns.list() {
		if c.mayWait.Load() {
			return c
		}
	}
	t.Fatal("no connection waits")
	return nil
}

// slowToEnd ignores read deadlines, so its handler does not notice that it should stop.
type slowToEnd struct{ halfCloser }

func (slowToEnd) SetReadDeadline(time.Time) error { return nil }

// The client may stop reading after the final reply and would never learn of the grant.
func TestTimedOutConnectionGetsNoGrant(t *testing.T) {
	t.Parallel()
	h := startedHost(t)
	holder := h.connect()
	client, server := newPipe()
	h.serve(slowToEnd{server})
	waiter := newCaller(t, client)
	token := holder.acquire("30", "k")
	waiter.send("A 30 0 k")
	eventually(t, "the acquire waits", func() bool { return strings.HasSuffix(holder.call("Q k"), " 1 k") })

	conn := connWithWaiters(t, h.node)
	conn.heard.Store(int64(-time.Hour))
	conn.checkAlive(h.node.now())
	holder.expect("R "+token+" k", "R "+token+" k")
	holder.expect("Q k", "Q 0 0 0 k")
	waiter.hangUp()
}
