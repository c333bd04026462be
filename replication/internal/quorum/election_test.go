package quorum_test

import (
	"testing"

	"github.com/caddylock/caddylock/replication/access"
	"github.com/caddylock/caddylock/replication/internal/env"
)

// An earlier release waits for the voter before it in the list, so that voter must not wait for it too.
func TestVoterWithOtherRulesYieldsOnlyToTheSameRelease(t *testing.T) {
	t.Parallel()
	for _, earlier := range []bool{false, true} {
		w := newWorld(t, env.Sizes{})
		w.c.ignoresRules = earlier
		w.b.kill()
		w.b.rules = new(access.Policy).Rules()
		w.b.start()
		w.awaitSync()

		w.a.kill()
		w.until("a node is active", func() bool { return w.b.node.Serving() || w.c.node.Serving() })
		if got := w.b.node.Serving(); got != earlier {
			t.Errorf("c runs an earlier release: %t, and b is active: %t; want the same", earlier, got)
		}
	}
}
