package replication

import (
	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/shards"
)

// recorders passes the shards' decisions to the logs that keep them.
type recorders Node

// Record implements [shards.Recorder].
func (n *recorders) Record(effects []lockcore.Effect, batched bool) (index uint64, added bool) {
	if q := n.quorum.Load(); q != nil {
		return q.Record(effects, batched)
	}
	n.store.Journal.Record(effects)
	return n.sender.Record(effects, batched)
}

// Flush sends the decisions of a batch of requests to the other nodes.
func (n *recorders) Flush() {
	if q := n.quorum.Load(); q != nil {
		q.Flush()
	} else {
		n.sender.Flush()
	}
}

// observers passes the shards' decisions to the parts that follow them.
type observers Node

// Observe implements [shards.Observer]. It skips a plain grant or release that no part needs,
// because the three calls would cost about 4% of a pipelined request.
func (n *observers) Observe(shard int, effects []lockcore.Effect, cause shards.Cause) {
	plain := len(effects) == 1 && cause.ForcedBy == nil && (effects[0].Kind == lockcore.Granted || effects[0].Kind == lockcore.Released)
	if !plain || n.reconciler.Tracks(shard, effects[0].Token) {
		n.reconciler.Observe(shard, effects, cause)
	}
	if n.trail.Enabled() {
		n.trail.Observe(shard, effects, cause)
	}
	if !plain || n.hub.WantsOrdinary() {
		n.hub.Observe(shard, effects, cause)
	}
}
