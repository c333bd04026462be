package session

import (
	"testing"

	"github.com/caddylock/caddylock/replication/access"
	"github.com/caddylock/caddylock/replication/config"
	"github.com/caddylock/caddylock/test/nodetest"
)

// A standby may have many connections that had waiters while it was active.
func TestInactiveNodeReviewsFormerWaiterOnce(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	c, conn := h.serve(nodetest.Pipe())
	c.Acquire("60", "k")
	c.Expect("A 60 0.001 k", "T k")
	h.freeze()
	rules := access.NewRules(nil, nil)
	h.configure(func(o *config.Options) { o.Access = rules })
	h.Housekeep()
	if done := conn.reviewed.rules == rules; !conn.everQueued || !done {
		t.Errorf("had a waiter = %t, review done = %t; want both", conn.everQueued, done)
	}
}

// Housekeeping works on a copy of the list and may reach a connection after it has closed.
func TestClosedConnectionIsNotCountedAgain(t *testing.T) {
	t.Parallel()
	for _, identified := range []bool{false, true} {
		h := newHarness(t)
		c, err := h.Open(new(nodetest.ScriptedConn))
		if err != nil {
			t.Fatal(err)
		}
		c.identified = identified
		c.Close()
		h.configure(func(o *config.Options) { o.Access = access.NewRules(nil, nil) })
		c.review()
		h.Conns.markClosing(&c.entry)
		h.check() // Without open connections, every counter must be 0.
	}
}
