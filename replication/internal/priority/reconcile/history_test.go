package reconcile

import (
	"testing"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/shards"
)

func TestDecisionHistoryIsDroppedAtLimit(t *testing.T) {
	t.Parallel()
	r := newReconciler()
	r.StartHistory(1, 1)
	r.history.size.Store(MaxHistory - 1)
	for _, key := range []string{"a", "a", "b"} {
		if !r.HasHistory() {
			t.Fatal("the history was dropped before the limit")
		}
		r.Observe(0, []lockcore.Effect{{Kind: lockcore.Granted, Key: []byte(key), Token: 1}}, shards.Cause{})
	}
	if r.HasHistory() {
		t.Error("the history is kept beyond the limit")
	}
	r.Observe(0, nil, shards.Cause{})
	if r.history.decisions[0] != nil {
		t.Error("the dropped history still uses memory")
	}
}
