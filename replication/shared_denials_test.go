package replication

import (
	"fmt"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/replication/access"
	"github.com/caddylock/caddylock/test/nodetest"
)

// Each connection has a writer that blocks readers of all the others, so the order in which the
// node reviews them does not matter.
func TestDeniedWriterUnblocksNoDeniedReader(t *testing.T) {
	t.Parallel()
	h := hostWithRules(t, teams())
	conns := make([]*nodetest.Caller, 50)
	for i := range conns {
		conns[i] = h.connectAs("team-a")
		conns[i].Acquire("600/*", fmt.Sprint(i))
		conns[i].Expect(fmt.Sprintf("A 600 0 %d\nP", i), "P")
	}
	for _, c := range conns {
		for key := range conns {
			c.Send(fmt.Sprintf("A 600/* 0 %d", key))
		}
		c.Expect("P", "P")
	}
	h.options.Access = access.NewRules(nil, nil)
	h.reload()
	for _, c := range conns {
		for range len(conns) + 1 {
			if got := c.Receive(); !strings.HasPrefix(got, "E A denied ") {
				t.Fatalf("got %q, want a denial", got)
			}
		}
	}
}
