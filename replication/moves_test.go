package replication_test

import (
	"context"
	"testing"
	"time"

	"github.com/caddylock/caddylock/replication"
)

func TestRoleTransitionsAreCountedOnBothNodes(t *testing.T) {
	t.Parallel()
	nodes := newCluster(t, 2, func(o *replication.Options) {
		o.FailureTimeout, o.FailbackDelay = 20*time.Second, time.Hour
	})
	for _, n := range nodes {
		n.start()
	}
	first, second := nodes[0], nodes[1]
	awaitSettled(t, first, second)
	began := first.node.Status().Since
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	if _, err := first.node.Handoff(ctx, replication.Handover{Keep: time.Hour}); err != nil {
		t.Fatal(err)
	}
	awaitSettled(t, second, first)
	given := first.node.Status()
	if m := given.Moves; m.Handoffs.Count != 1 || m.Handoffs.Total <= 0 || m.FailedHandoffs != 0 || !given.Since.After(began) {
		t.Errorf("old active node: got %+v, want one handoff", given)
	}
	if m := second.node.Status().Moves; m.Takeovers.Count != 1 || m.Takeovers.Total <= 0 || m.Failovers.Count != 0 {
		t.Errorf("new active node: got %+v, want one takeover", m)
	}
	second.kill()
	awaitSettled(t, first)
	if m := first.node.Status().Moves; m.Failovers.Count != 1 || m.Failovers.Total <= 0 || m.Handoffs.Count != 1 {
		t.Errorf("got %+v, want one failover and one handoff", m)
	}
}
