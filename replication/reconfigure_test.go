package replication_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/test/nodetest"
)

// The limits change repeatedly, but the clients always stay within them.
func TestReconfigureUnderLoadRejectsNothing(t *testing.T) {
	t.Parallel()
	h := hosttest.StartedHost(t)
	var working sync.WaitGroup
	done := make(chan struct{})
	for i := range 8 {
		c := h.Connect()
		working.Go(func() { workUntil(t, c, done, fmt.Sprintf("key/%d", i%4)) })
	}
	for i := range 300 {
		h.Options.MaxLease = time.Duration(31+i%2) * time.Second
		h.Options.MaxKeys = 100 + i%2
		h.Options.MaxWaitersPerKey = 10 + i%2
		h.Options.MaxConnections = 100 + i%2
		h.Options.MaxKeyBytes = 10 + i%2
		h.Options.MaxOutbox = replication.LeastMaxOutbox + i%2
		h.Options.ReconnectGrace = time.Duration(i%2) * time.Second
		h.Reload()
	}
	close(done)
	working.Wait()
	if !h.IsEmpty() {
		t.Error("the node is not empty after all releases")
	}
	h.Check()
}

// workUntil acquires and releases a contended key until done is closed.
func workUntil(t *testing.T, c *nodetest.Caller, done <-chan struct{}, key string) {
	for {
		select {
		case <-done:
			return
		default:
		}
		granted := c.Call("A 30 0 " + key)
		released := c.Call("R " + nodetest.TokenOf(t, granted) + " " + key)
		if t.Failed() || !strings.HasPrefix(released, "R ") {
			t.Errorf("got %q and %q, want a grant and a release", granted, released)
			return
		}
	}
}
