package compat

import (
	"fmt"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/test/clustertest"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/poll"
)

// heldLock is a lock that outlives its connection.
type heldLock struct{ key, token string }

// holdLocks takes two shared locks of one key, and then an exclusive lock.
func holdLocks(t *testing.T, n *clustertest.Node) (locks []heldLock) {
	t.Helper()
	awaitReply(t, n, "A 0.001/* try probe", "A ")
	for _, l := range []struct{ lease, key string }{{"600/2", "pool"}, {"600/*", "pool"}, {"600", "sole"}} {
		locks = append(locks, heldLock{l.key, nodetest.TokenOf(t, nodetest.Dial(t, n.Addr).Call("A "+l.lease+" try "+l.key))})
	}
	return locks
}

// awaitReply repeats a request until the reply has the prefix.
func awaitReply(t *testing.T, n *clustertest.Node, request, prefix string) {
	t.Helper()
	// A starting node listens for a moment to see whether its port is free, and then resets its callers.
	poll.UntilNil(t, func() error {
		_, err := nodetest.Ask(n.Addr, poll.Timeout, "P")
		return err
	})
	c := nodetest.Dial(t, n.Addr)
	poll.UntilNil(t, func() error {
		if got := c.Call(request); !strings.HasPrefix(got, prefix) {
			return fmt.Errorf("%s: got %q, want %q", request, got, prefix)
		}
		return nil
	})
}

func wantHeld(t *testing.T, n *clustertest.Node, locks ...heldLock) {
	t.Helper()
	for _, l := range locks {
		awaitReply(t, n, "K "+l.token+" 600 "+l.key, "K "+l.token)
	}
}
