package session

import (
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/poll"
)

// The test blocks the check for waiters halfway and closes the connection meanwhile.
func TestHangUpDuringSilenceCheckLeavesNoWaiter(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	holder := h.connect()
	waiter, conn := h.serve(nodetest.Pipe())
	token := holder.Acquire("30", "k")
	waiter.Send("A 30 0 k")
	poll.Until(t, "the acquire waits", func() bool { return strings.HasSuffix(holder.Call("Q k"), " 1 k") })

	blocked := h.Shards.Of([]byte("k"))
	blocked.Lock(0)
	checked := make(chan struct{})
	go func() {
		defer close(checked)
		conn.hasWaiters()
	}()
	poll.Until(t, "the check has begun", func() bool { return !conn.mayHaveWaiters.Load() })
	waiter.HangUp()
	h.awaitState(conn, closed)
	blocked.Unlock()
	<-checked

	poll.Until(t, "the waiter is removed", func() bool { return strings.HasSuffix(holder.Call("Q k"), " 0 k") })
	holder.Call("R " + token + " k")
	if got := holder.Call("Q k"); got != "Q 0 0 0 k" {
		t.Errorf("got %q, want a free key", got)
	}
	h.check()
}

// slowToEnd ignores read deadlines, so its handler does not notice that it should stop.
type slowToEnd struct{ *nodetest.PipeEnd }

func (slowToEnd) SetReadDeadline(time.Time) error { return nil }

// The client may stop reading after the final reply and would never learn of the grant.
func TestTimedOutConnectionGetsNoGrant(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	holder := h.connect()
	client, server := nodetest.Pipe()
	waiter, conn := h.serve(client, slowToEnd{server})
	waiter.Expect("P", "P")
	token := holder.Acquire("30", "k")
	waiter.Send("A 30 0 k")
	poll.Until(t, "the acquire waits", func() bool { return strings.HasSuffix(holder.Call("Q k"), " 1 k") })

	conn.lastRead.Store(int64(-time.Hour))
	conn.closeIfSilent(h.Env.Now())
	holder.Expect("R "+token+" k", "R "+token+" k")
	holder.Expect("Q k", "Q 0 0 0 k")
	waiter.HangUp()
}
