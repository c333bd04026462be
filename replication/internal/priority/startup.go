package priority

import (
	"context"
	"fmt"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/config"
	"github.com/caddylock/caddylock/replication/internal/copies"
	"github.com/caddylock/caddylock/replication/internal/store"
	"github.com/caddylock/caddylock/replication/role"
)

// startup tracks a node from its start until it is first active, or has the active node's copy.
type startup struct {
	// joined reports whether that has happened.
	joined bool
	began  lockcore.Instant
	// waitUntil ends the wait for absent peers. loggedWait reports whether the log has named them.
	waitUntil  lockcore.Instant
	loggedWait bool
	// fromFiles reports whether this node became active without any running node's copy, and has been so
	// since. Only then do earlier releases send it the locks of their journals.
	fromFiles bool

	// ctx bounds the storing of the first generation, and stored reports whether that is over.
	ctx    context.Context
	stored bool
	// activated is closed once the first journal is written too.
	activated chan struct{}
}

// Start joins the cluster, with the result of [store.Store.Load]. A single node decides when Start returns.
func (c *Controller) Start(ctx context.Context, cfg config.Cluster, memory store.Memory) {
	ctx, cancel := context.WithTimeout(ctx, c.Store.StartTimeout())
	defer cancel()

	c.Mu.Lock()
	c.config = cfg
	c.Agreement.Configure(cfg)
	c.Sender.Configure(cfg.Peers)
	c.own = ownCopy{Memory: memory, onDisk: memory.Saved != nil}
	c.lineage = memory.Lineage
	position := memory.Position()
	position.SyncingGeneration = position.Generation // No running log continues this copy.
	c.Receiver.Reset(position)

	single, floor := !c.hasPeers(), memory.Floor
	c.startup.ctx = ctx
	c.startup.began = c.Env.Now()
	if !single {
		c.startup.ctx = c.Env.Context // The node may become active much later.
		c.startup.waitUntil = c.Env.Now().Add(copies.LongestWait(c.Env.Options().FailureTimeout))
	}
	if !single && floor > 0 {
		floor++ // This node's decisions must rank above what peers saved in the same generation.
	}
	c.startMachine(floor)
	c.Mu.Unlock()

	if single && !c.Env.Simulated {
		<-c.startup.activated
	}
}

// awaitedPeers returns the absent peers for which this node still delays its start, and for how long.
func (c *Controller) awaitedPeers() (peers []string, left time.Duration) {
	if c.startup.joined || c.followed.Addr != "" || c.startup.waitUntil <= c.Env.Now() {
		return nil, 0
	}

	var soleIn uint64
	if c.own.Sole {
		soleIn = c.own.Generation
	}
	peers, wait := c.view().Wait(soleIn, c.Env.Options().FailureTimeout)
	left = c.startup.began.Add(wait).Until(c.Env.Now())
	if left == 0 {
		return nil, 0
	}
	return peers, left
}

func (c *Controller) awaitsPeers() bool {
	peers, _ := c.awaitedPeers()
	return len(peers) > 0
}

// describeWait says why the node delays its start, or returns "".
func (c *Controller) describeWait() string {
	peers, left := c.awaitedPeers()
	if len(peers) == 0 {
		return ""
	}
	return fmt.Sprintf("it may lack the latest locks, and waits up to %s for %s; to serve without those locks, run 'caddylock recover'",
		left.Round(time.Second), strings.Join(peers, ", "))
}

// logWait reports the wait once it has lasted longer than an ordinary start.
func (c *Controller) logWait() {
	s := &c.startup
	if s.loggedWait || c.Env.Now().Since(s.began) < c.Env.Options().FailureTimeout {
		return
	}

	if peers, left := c.awaitedPeers(); len(peers) > 0 {
		s.loggedWait = true
		c.Env.Log().Warn("not serving clients yet: waiting for the peers that may have the locks", zap.String("event", "awaiting-peers"),
			zap.Strings("peers", peers), zap.Duration("wait", left))
	}
}

// activateAfterStart stores the first generation in the background, and then opens the tables.
func (c *Controller) activateAfterStart(generation uint64) {
	s, base := &c.startup, c.Sender.Base()
	s.fromFiles = c.followed.Addr == "" && base.LogID == 0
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
