package priority

import (
	"slices"
	"strings"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/replication/config"
	"github.com/caddylock/caddylock/replication/internal/engine"
	"github.com/caddylock/caddylock/replication/internal/service"
	"github.com/caddylock/caddylock/replication/role"
)

// A running node that is configured for quorum replication stays here, with synchronous replication,
// until all nodes are. Then the active node stops deciding and leaves, and its standbys follow.

func (c *Controller) modeMessage() engine.ModeMessage {
	return engine.ModeMessage{WantsQuorum: c.Env.Options().Quorum, EndedQuorum: c.startup.endedQuorum}
}

// SetEndedQuorum names the last quorum that this node has left. Heartbeats pass the ID on to the
// members that missed its end.
func (c *Controller) SetEndedQuorum(id uint64) {
	c.Mu.Lock()
	defer c.Mu.Unlock()
	c.startup.endedQuorum = id
}

// EndedQuorum returns the ID from SetEndedQuorum, or 0.
func (c *Controller) EndedQuorum() uint64 {
	c.Mu.Lock()
	defer c.Mu.Unlock()
	return c.startup.endedQuorum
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
		ended := l.mode.Quorum != 0 && l.mode.Quorum == c.startup.endedQuorum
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
	c.Receiver.Cancel()
	s = engine.Switch{Position: c.position(), Generation: max(c.machine.Generation(), c.Shards.Tokens.GreatestGeneration()), Moves: c.transitions.counts}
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
	c.config, c.Transport, c.owesGrants, c.transitions.counts = cfg, nil, s.OwesGrants, s.Moves
	c.startup.neverJoined, c.startup.sawActive, c.startup.hasSaved, c.startup.servedBefore = false, false, false, s.Generation > 1
	c.Agreement.Configure(cfg)
	c.Sender.SkipTo(s.GateIndex)
	c.Sender.Configure(cfg.Peers)
	c.Receiver.Reset(s.Position)
	c.setService(service.Status{Mode: service.Buffering})
	if c.startMachine(s.Generation); s.HeldOff > 0 {
		c.step(role.Drained{For: s.HeldOff})
	}
}

// describeMode returns the mode in force, and why that is not the configured one.
func (c *Controller) describeMode() (replication, switching string) {
	if o := c.Env.Options(); !o.Quorum {
		return o.Replication(), ""
	}
	return "sync", strings.TrimSuffix("replication quorum begins once all nodes have it; waiting for "+strings.Join(c.notReadyForQuorum(), ", "), "; waiting for ")
}
