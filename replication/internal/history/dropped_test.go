package history_test

import (
	"testing"
	"time"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
)

func TestRestoredWaiterIsDroppedOnlyIfTheNodeCouldNotTakeItBack(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		size          int
		waited, doubt time.Duration
		cause         string
	}{
		"a single node in doubt":     {size: 1, waited: 5 * time.Second, doubt: 20 * time.Second, cause: "outage"},
		"a pair in doubt":            {size: 2, waited: 5 * time.Second, doubt: 20 * time.Second, cause: "outage"},
		"a wait that had just begun": {size: 1, doubt: 20 * time.Second, cause: "outage"},
		"a node that serves at once": {size: 1, waited: 5 * time.Second},
	} {
		hosttest.BubbleRun(t, name, func(t *testing.T) {
			nodes := hosttest.StartAll(t, hosttest.NewJournaledCluster(t, c.size, func(o *replication.Options) {
				if c.doubt == 0 {
					o.Journal = replication.JournalFsync
				}
			}))
			active := nodes[0]
			caller := active.Caller()
			caller.Greet("the-patient-client", 1)
			caller.Acquire("3600", "k")
			queued := time.Now()
			caller.Expect("A#1 60 0 k\nP", "P")
			pass(c.waited)

			for _, n := range nodes {
				n.Kill()
			}
			for _, n := range nodes {
				n.Reboots++
				n.Start()
			}
			if c.doubt > 0 {
				pass(c.doubt)
				if _, err := active.Node.Recover(replication.RecoveryRequest{}); err != nil {
					t.Fatal(err)
				}
			}
			served := time.Now()
			pass(10 * time.Second)

			records := active.Node.History(replication.HistoryQuery{Key: "k", Limit: 9}).Records
			if len(records) != 1 {
				t.Fatalf("got %d records, want the wait", len(records))
			}
			r := records[0]
			isWhole := r.From().Sub(queued).Abs() <= time.Second && r.Until.Sub(served).Abs() <= time.Second
			if r.Kind.Outcome() != "cancelled" || r.Cause != c.cause || !isWhole {
				t.Errorf("got %+v, want a cancelled wait from %s to %s with the cause %q", r, queued, served, c.cause)
			}
		})
	}
}
