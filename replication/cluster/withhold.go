package cluster

import (
	"go.uber.org/zap"

	"github.com/caddylock/caddylock/replication/role"
	"github.com/caddylock/caddylock/replication/service"
	"github.com/caddylock/caddylock/replication/store"
)

// An active node grants nothing while it may lack locks, or while a restart could bring ended ones
// back. It keeps its role meanwhile, unless its disk is the reason and another node can take over.

func (c *Controller) withholds() bool { return c.Store.Stalled() || c.Store.Doubts.Current().Waits() }

// checkWithholding stops or resumes the decisions of an active node.
func (c *Controller) checkWithholding() {
	if stalled := c.Store.Stalled(); stalled != c.fitness.Stalled {
		c.fitness.Stalled = stalled
		c.step(c.fitness)
	}
	if c.tables != promoted || c.machine.Role() != role.Active {
		return
	}
	switch mode, withholds := c.State.Mode(), c.withholds(); {
	case mode == service.Deciding && withholds:
		c.setService(service.Status{Mode: service.Buffering})
		c.Shards.Suspend()
		c.logServing()
	case mode == service.Buffering && !withholds:
		c.resume(true)
		c.announceActive()
		c.logServing()
	}
}

func (c *Controller) logServing() {
	if c.State.Mode() == service.Buffering {
		c.Env.Log().Warn("this node is active, but grants no locks", zap.String("event", "not-serving"))
		return
	}
	c.Env.Log().Info("this node is ready to grant locks", zap.String("event", "serving"),
		zap.Uint64("generation", c.machine.Generation()), zap.Int("keys", c.Ledger.Keys.Used()))
}

// doubtEmptyStart raises a doubt if this node has served before, and is about to go on without any
// copy of the locks. In a cluster another node usually has them, so this one serves meanwhile.
func (c *Controller) doubtEmptyStart() {
	s := &c.startup
	if s.storedGeneration == 0 || s.hasSaved || s.restoredFromPeer || s.sawActive {
		return
	}
	if !c.hasPeers() {
		c.Store.Doubts.Raise("this node has served before, but found neither a journal nor a state file", c.Env.Options().Durable())
		return
	}
	s.awaitsSaved = c.Store.Doubts.Current() == nil
	c.Store.Doubts.Raise("this node became active without any copy of the locks, because no node that has one was running", false)
}

// heardDoubt passes a doubt on with the locks that it concerns. It is called for every heartbeat.
func (c *Controller) heardDoubt(l *link, theirs *store.Doubt) {
	l.doubt = theirs
	switch own := c.Store.Doubts.Current(); {
	case c.isActive():
		// Without another node's copy, this one cannot know that it has what the peer has lost.
		if c.startup.mergesJournals && theirs != nil && (own == nil || theirs.Waits() && !own.Waits()) {
			c.startup.awaitsSaved = false
			c.Store.Doubts.Adopt(theirs)
		}
	case c.machine.Following() != l.Addr():
	case theirs.Waits(), theirs != nil && !own.Waits(), c.hasCopyOfActive():
		c.Store.Doubts.Adopt(theirs)
	}
}

func (c *Controller) hasCopyOfActive() bool {
	at := c.Receiver.Position()
	return at.SyncingGeneration == 0 && at.LogID != 0 && at.Generation == c.machine.Generation()
}

// savedLocksArrived ends the doubt of a node that has started before the one that saved the locks.
func (c *Controller) savedLocksArrived(l *link) {
	own := c.Store.Doubts.Current()
	if !c.startup.awaitsSaved || !c.isActive() || own == nil {
		return
	}
	if c.startup.awaitsSaved = false; l.doubt == nil || l.doubt.Since.Equal(own.Since) {
		c.Store.Doubts.End(l.Addr() + " has brought its saved locks")
	} else {
		c.Store.Doubts.Adopt(l.doubt)
	}
}
