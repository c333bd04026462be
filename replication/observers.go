package replication

import (
	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/shards"
)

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
