package priority

import (
	"slices"
	"strings"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/config"
	"github.com/caddylock/caddylock/replication/internal/copies"
	"github.com/caddylock/caddylock/replication/internal/engine"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/internal/service"
	"github.com/caddylock/caddylock/replication/internal/shards"
	"github.com/caddylock/caddylock/replication/internal/store"
	"github.com/caddylock/caddylock/replication/role"
)

// A running node that is configured for quorum replication stays here, with synchronous replication,
// until all nodes are. Then the active node stops deciding and leaves, and its standbys follow.

func (c *Controller) modeMessage() engine.ModeMessage {
	return engine.ModeMessage{WantsQuorum: c.Env.Options().Quorum, EndedQuorum: c.Store.EndedQuorum()}
}

// SkipToQuorum replaces Start for a node that begins with a quorum. It returns the state for that engine.
func (c *Controller) SkipToQuorum(memory store.Memory) engine.Switch {
	c.Mu.Lock()
	defer c.Mu.Unlock()
	c.own = ownCopy{Memory: memory}
	c.lineage = memory.Lineage
	descent := c.describeDescent()
	c.dropOwnCopy()
	return engine.Switch{Generation: memory.Floor, Position: memory.Position(), Descent: descent}
}

// describeDescent lets a quorum find out whether its founder has this node's locks.
func (c *Controller) describeDescent() copies.Descent {
	d := copies.Descent{Lineage: c.lineage.At(c.position())}
	if c.Store.Doubts.Current() == nil {
		d.Missing = c.Store.Doubts.Gap().Missing
	}

	note := func(h *lockcore.Held) { d.Own = max(d.Own, h.Token) }
	switch {
	case c.own.Saved != nil:
		d.Lineage = c.own.Lineage
		for h := range c.own.Saved.Running(c.Env.Now()) {
			note(h)
		}
	case c.position().SyncedShards == 0: // Otherwise the active node has taken them, and begun to send its own.
		c.Shards.Walk(note, func(*lockcore.Waiting) {})
	}
	return d
}

// putBackOwnCopy merges the saved locks into the tables, if another copy has overwritten any of them.
func (c *Controller) putBackOwnCopy() {
	own, at := &c.own, c.position()
	if own.Saved == nil || c.Receiver.Replaced() == [shards.Count]bool{} {
		return
	}

	var other copies.Lineage // Only a complete copy shows which locks have ended.
	if at.SyncedShards == 0 && own.Position().Before(oplog.Position{Generation: at.Generation, Index: at.Index}) {
		other = c.lineage
	}

	c.Reconciler.MergeIntoCopy(own.saved(c.Env.Now()).Into(other))
}

// dropOwnCopy frees the saved locks, because only the tables count in a quorum.
func (c *Controller) dropOwnCopy() {
	for range c.own.Unmerged.Running(c.Env.Now()) {
		c.Store.Doubts.ReportLoss("this node entered a quorum with the locks of an unfinished merge")
		break
	}
	c.own.Sole = c.own.Sole && c.own.Saved != nil
	c.own.Saved, c.own.Unmerged = nil, nil
}

// notReadyForQuorum returns the peers that are not known to be configured for it.
func (c *Controller) notReadyForQuorum() []string {
	return slices.DeleteFunc(c.otherPeers(), func(addr string) bool { return c.links[addr] != nil && c.links[addr].mode.WantsQuorum })
}

func (c *Controller) mayEnterQuorum() bool {
	if !c.Env.Options().Quorum || len(c.config.Peers) < config.MinQuorumPeers || c.machine == nil || c.tables == activating || c.stopping {
		return false
	}
	if c.machine.Role() == role.Verifying {
		return false // The switch would release the waiting replies.
	}
	var peerEntered bool
	for _, l := range c.links {
		peerEntered = peerEntered || l.mode.InQuorum
		ended := l.mode.Quorum != 0 && l.mode.Quorum == c.Store.EndedQuorum()
		if l.mode.QuorumFormed && !ended || l.mode.InQuorum && l.Addr() == c.transitions.predecessor {
			return true
		}
	}
	// A node without an active peer must not take over, because the one that has entered may have been
	// active unnoticed, and have later locks.
	return (c.isActive() || peerEntered && c.machine.Following() == "") && len(c.notReadyForQuorum()) == 0
}

func (c *Controller) checkQuorum() {
	if c.mayEnterQuorum() {
		c.Env.Go(c.OnEnterQuorum)
	}
}

// Detach stops the controller if the node may enter the quorum, and closes its links.
func (c *Controller) Detach() (s engine.Switch, ok bool) {
	c.Mu.Lock()
	if !c.mayEnterQuorum() {
		c.Mu.Unlock()
		return s, false
	}
	for _, l := range c.sortedLinks() {
		c.removeLink(l)
	}
	if c.isActive() {
		c.demote(false)
	}
	c.setService(service.Status{Mode: service.Buffering}) // A hanging disk can delay the next engine.
	c.Receiver.Cancel()
	c.putBackOwnCopy()
	descent := c.describeDescent()
	c.dropOwnCopy()
	s = engine.Switch{Position: c.position(), Generation: max(c.machine.Generation(), c.Shards.Tokens.GreatestGeneration()), Moves: c.transitions.counts}
	s.Descent = descent
	s.HeldOff, s.GateIndex = c.machine.PeerInfo(c.config.Advertise).HeldOff, c.Sender.IndexBase()
	c.Env.Log().Info("all nodes are configured for replication quorum: switching to it", zap.String("event", "quorum-entered"))
	c.machine = nil
	c.alarm.Stop()
	c.Mu.Unlock()
	c.CloseLinks()
	return s, true
}

// Attach starts the controller on the tables of a node that has left the quorum.
func (c *Controller) Attach(cfg config.Cluster, s engine.Switch) {
	c.Mu.Lock()
	defer c.Mu.Unlock()
	c.config, c.Transport, c.rejoinedAs = cfg, nil, s.Address
	c.owesGrants, c.transitions.counts = s.OwesGrants, s.Moves
	c.Agreement.Configure(cfg)
	c.Sender.SkipTo(s.GateIndex)
	c.Sender.Configure(cfg.Peers)
	c.takeOverTables(s)

	c.setService(service.Status{Mode: service.Buffering})
	c.startMachine(s.Generation)
	if s.HeldOff > 0 {
		c.step(role.Drained{For: s.HeldOff})
	}
}

// takeOverTables makes the tables that the quorum's engine has left this node's copy.
func (c *Controller) takeOverTables(s engine.Switch) {
	c.Receiver.Reset(s.Position)
	c.lineage = s.Descent.Lineage.At(s.Position)
	c.own.quorum = 0
	c.Reconciler.NoteTakeover(copies.Ancestor{})
	if s.Descent.Lineage == nil && s.Position.Generation != 0 {
		c.own.quorum = s.EndedQuorum
		c.lineage[0].LogID = s.EndedQuorum // A node outside the quorum may have used the same generation.
	}
	c.startup.joined = true
	c.followed = copies.Source{}
	c.own.mergedAt = oplog.Position{}

	// The locks are still this node's own if no quorum came about. If it has lost later ones, the active node
	// must compare them too.
	if s.Descent.Own != 0 || c.Store.Doubts.Gap().Reached.Generation > s.Position.Generation {
		sole := c.own.Sole
		c.captureTables()
		c.own.Sole = sole
	}
	if s.Descent.Own != 0 {
		c.own.Lineage = s.Descent.Lineage // The position may belong to a fetched copy, which lacks the saved locks.
	}

	c.judge(func(v *copies.View) {
		v.LeaveQuorum(copies.Offer{Origin: s.Position, Descent: s.Descent}, s.Generation > 1)
	})
}

// describeMode returns the mode in force, and why that is not the configured one.
func (c *Controller) describeMode() (replication, switching string) {
	if o := c.Env.Options(); !o.Quorum {
		return o.Replication(), ""
	}

	replication = "sync"
	if c.Receiver.FollowsAsync() { // The active node still has its old configuration.
		replication = "async"
	}
	return replication, strings.TrimSuffix("replication quorum begins once all nodes have it; waiting for "+strings.Join(c.notReadyForQuorum(), ", "), "; waiting for ")
}
