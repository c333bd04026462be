package audit_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/replication/access"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/test/nodetest"
)

// Each connection has a writer that blocks readers of all the others, so the order in which the
// node reviews them does not matter.
func TestDeniedWriterUnblocksNoDeniedReader(t *testing.T) {
	t.Parallel()
	h := hosttest.HostWithRules(t, hosttest.Teams())
	conns := make([]*nodetest.Caller, 50)
	for i := range conns {
		conns[i] = h.ConnectAs("team-a")
		conns[i].Acquire("600/*", fmt.Sprint(i))
		conns[i].Expect(fmt.Sprintf("A 600 0 %d\nP", i), "P")
	}
	for _, c := range conns {
		for key := range conns {
			c.Send(fmt.Sprintf("A 600/* 0 %d", key))
		}
		c.Expect("P", "P")
	}
	h.Options.Access = access.NewRules(nil, nil)
	h.Reload()
	for _, c := range conns {
		for range len(conns) + 1 {
			if got := c.Receive(); !strings.HasPrefix(got, "E A denied ") {
				t.Fatalf("got %q, want a denial", got)
			}
		}
	}
}

func TestQuotaDenialOfReaderBehindOwnWriterIsReported(t *testing.T) {
	t.Parallel()
	h := hosttest.HostWithRules(t, hosttest.Teams(hosttest.QuotaFor("team-a", access.Quota{MaxKeys: 2})))
	c := h.ConnectAs("team-a")
	release := "R " + c.Acquire("600", "k") + " k"
	c.Expect(strings.Repeat("A 600/* 0 k\n", 3)+release, release)
	nodetest.TokenOf(t, c.Receive())
	nodetest.TokenOf(t, c.Receive())
	if got := c.Receive(); got != "E A too-many-keys k" {
		t.Fatalf("got %q, want too-many-keys", got)
	}
	c.Expect("P", "P")
	if all := h.Node.Denials(); len(all) != 1 || all[0].Limit != "max_keys" || all[0].Op.Name() != "acquire" {
		t.Errorf("got denials %+v, want one of an acquire by max_keys", all)
	}
}
