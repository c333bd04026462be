package history_test

import (
	"slices"
	"testing"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/internal/history"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/test/poll"
)

func TestNodesKnowWhoWasActiveAfterAHandoffAndAFailover(t *testing.T) {
	t.Parallel()
	for mode, change := range map[string]func(*replication.Options){
		"async": func(*replication.Options) {}, "sync": func(o *replication.Options) { o.Sync = true }, "quorum": hosttest.WithQuorum,
	} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			hosttest.Bubble(t, func(t *testing.T) {
				nodes := hosttest.StartAll(t, hosttest.NewJournaledCluster(t, 3, change))
				a, b, c := nodes[0], nodes[1], nodes[2]
				hosttest.AwaitSettled(t, a, b, c)
				if _, err := a.Node.Handoff(t.Context(), replication.HandoffRequest{To: b.Addr, Keep: time.Hour}); err != nil {
					t.Fatal(err)
				}
				hosttest.AwaitSettled(t, b, a, c)
				wasFirst := func(p history.Period) bool { return p.Other == a.Addr }
				if got := b.Node.Coverage(); got.KnownSince.IsZero() || !slices.ContainsFunc(got.Periods, wasFirst) {
					t.Errorf("the successor: got %+v, want its own start, and a period of %s", got, a.Addr)
				}
				awaitLastPeriod(t, a, b.Addr)

				locks := hosttest.NewLockClient(t, nodes)
				run, err := locks.Acquire(t.Context(), "job", client.WithAtLeast(time.Hour))
				if err != nil || run.Release(t.Context()) != nil {
					t.Fatal(err)
				}
				for _, n := range nodes {
					if got := len(n.Node.History(replication.HistoryQuery{Limit: 9}).Records); (got == 1) != (n == b) {
						t.Errorf("%s has %d records, want the run on the active node alone", n.Addr, got)
					}
				}

				b.Kill()
				poll.Until(t, "a node takes over", func() bool { return a.Node.Serving() || c.Node.Serving() })
				active := a
				if c.Node.Serving() {
					active = c
				}
				awaitLastPeriod(t, active, "")
				if p := active.Node.Coverage().Periods; p[len(p)-2].Other != b.Addr || p[len(p)-2].Until.IsZero() {
					t.Errorf("after the failover: got %+v, want an ended period of %s", p, b.Addr)
				}
			})
		})
	}
}

func awaitLastPeriod(t *testing.T, n *hosttest.ClusterNode, other string) {
	t.Helper()
	poll.Until(t, "the last period is that of the active node", func() bool {
		p := n.Node.Coverage().Periods
		return p[len(p)-1].Other == other && p[len(p)-1].Until.IsZero()
	})
}
