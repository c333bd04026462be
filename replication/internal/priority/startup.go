package priority

import (
	"context"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/config"
	"github.com/caddylock/caddylock/replication/internal/store"
	"github.com/caddylock/caddylock/replication/role"
)

// startup tracks a node from its start until it is first active, or has the active node's copy.
type startup struct {
	// joined reports whether that has happened.
	joined bool

	// redialsUntil is the time before which a failed dial does not show that a former peer is gone.
	redialsUntil lockcore.Instant
	// floor is the generation that the node's first one must exceed, also if it is reloaded before that.
	floor uint64
	// ctx bounds the storing of the first generation, and stored reports whether that is over.
	ctx    context.Context
	stored bool
	// activated is closed once the first journal is written too.
	activated chan struct{}
}

// Start joins the cluster, with the result of [store.Store.Load]. A single node decides when Start returns,
// unless it must still dial a former peer.
func (c *Controller) Start(ctx context.Context, cfg config.Cluster, memory store.Memory) {
	ctx, cancel := context.WithTimeout(ctx, c.Store.StartTimeout())
	defer cancel()

	c.Mu.Lock()
	c.config = cfg
	c.beginStartDials()
	c.Agreement.Configure(cfg)
	c.Sender.Configure(cfg.Peers)
	c.own = ownCopy{Memory: memory, onDisk: memory.Saved != nil}
	c.lineage = memory.Lineage
	position := memory.Position()
	position.SyncingGeneration = position.Generation // No running log continues this copy.
	c.Receiver.Reset(position)

	single, floor := !c.hasPeers() && !c.formerPeerMayRun(), memory.Floor
	c.startup.ctx = ctx
	if !single {
		c.startup.ctx = c.Env.Context // The node may become active much later.
	}
	if !single && floor > 0 {
		floor++ // This node's decisions must rank above what peers saved in the same generation.
	}
	c.startup.floor = floor
	c.startMachine(floor)
	c.Mu.Unlock()

	if single && !c.Env.Simulated {
		<-c.startup.activated
	}
}

// activateAfterStart stores the first generation in the background, and then opens the tables.
func (c *Controller) activateAfterStart(generation uint64) {
	s := &c.startup
	s.joined = true

	c.Env.Go(func() {
		defer close(s.activated)
		c.Store.Activate(s.ctx, generation)
		c.finishActivation()
		c.Store.Settle(c.Env.Context)
		c.tick() // The disk may have stalled the node.
	})
}

func (c *Controller) finishActivation() {
	c.Mu.Lock()
	defer c.Mu.Unlock()
	c.startup.stored = true
	if c.machine == nil || c.tables != activating {
		return // The storage was slow, and the node has stopped or changed its role.
	}

	c.step(role.Tick{}) // The node may have been paused since its promotion.
	if !c.isActive() {
		return
	}
	if c.tables == activating && c.machine.Role() == role.Active {
		c.openTables(true)
	}
	c.logServing()
}
