package priority

import (
	"fmt"
	"slices"

	"github.com/caddylock/caddylock/replication/internal/engine"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/internal/store"
)

// A node is in doubt if it becomes active with locks that may not be the latest. A doubt then moves
// with the locks that it concerns.

// origin says where the locks of the active node have come from.
type origin struct {
	// fromFiles reports whether it began without any running node's copy. generation then belongs
	// to its latest saved locks, or is 0. first is the generation that it took.
	fromFiles         bool
	generation, first uint64
	// awaited is the doubt that ends once no peer can have later locks, or nil.
	awaited *store.Doubt
	// knew has the generation that each peer had stored when it started, from its first heartbeat.
	knew map[string]uint64
}

// judgeCopy raises a doubt for a node that is about to decide on the given copy, unless that is known
// to be the latest. In a cluster another node usually has the locks, so this one serves meanwhile.
func (c *Controller) judgeCopy(base oplog.Position, generation uint64) {
	s, o := &c.startup, &c.origin
	o.fromFiles, o.generation, o.first, o.awaited = base.LogID == 0 && !s.sawActive, base.Generation, generation, nil
	served := s.servedBefore || slices.ContainsFunc(c.otherPeers(), func(addr string) bool { return o.knew[addr] != 0 })
	switch doubts := c.Store.Doubts; {
	case base.LogID != 0 && base.SyncingGeneration == 0:
	case s.sawActive:
		doubts.Raise("this node took over before it had a complete copy of the locks", false)
	case !served && !s.hasSaved:
	case !c.hasPeers() && !s.hasSaved && base.Generation == 0:
		doubts.Raise("this node has served before, but found neither a journal nor a state file", s.storedGeneration != 0 && c.Env.Options().Durable())
	case !c.hasPeers(), !s.neverJoined && base.Generation != 0: // The second is the copy of a quorum that has ended.
	case s.restored && !s.fromJournal && !s.restoredFromPeer: // It was the last to stop. A node that has served since has its own doubt.
	case doubts.Current() == nil && !c.hasLatestLocks():
		doubts.Raise("this node became active while a node that may have later locks was not running", false)
		o.awaited = doubts.Current()
	}
}

// hasLatestLocks reports whether every node is known to have stored no later generation.
func (c *Controller) hasLatestLocks() bool {
	o := &c.origin
	return o.generation != 0 && o.generation >= c.startup.storedGeneration && !slices.ContainsFunc(c.otherPeers(), func(addr string) bool {
		knew, heard := o.knew[addr]
		return !heard || knew > o.generation
	})
}

func (c *Controller) endAwaitedDoubt() {
	o, own := &c.origin, c.Store.Doubts.Current()
	if c.isActive() && o.awaited != nil && own != nil && own.Since.Equal(o.awaited.Since) && c.hasLatestLocks() {
		c.Store.Doubts.End("all nodes are back, and this one has the latest locks")
	}
}

// noteStartGeneration is called for every heartbeat, before the role machine gets it.
func (c *Controller) noteStartGeneration(addr string, generation uint64) {
	if _, heard := c.origin.knew[addr]; !heard {
		c.origin.knew[addr] = generation
	}
}

// heardDoubt is called for every heartbeat, after the role machine.
func (c *Controller) heardDoubt(l *link, theirs *store.Doubt) {
	l.doubt = theirs
	o, own := &c.origin, c.Store.Doubts.Current()
	switch knew := o.knew[l.Addr()]; {
	case c.isActive():
		// The peer's loss counts only if this node may lack what the peer had.
		matters := o.fromFiles && knew < o.first && (o.generation == 0 || knew > o.generation)
		if matters && theirs != nil && (own == nil || !own.Waits() && (theirs.Waits() || o.awaited != nil)) {
			c.Store.Doubts.Adopt(theirs)
		}
		c.endAwaitedDoubt()
	case c.machine.Following() != l.Addr():
	case theirs.Waits(), theirs != nil && !own.Waits(), c.hasCopyOfActive():
		c.Store.Doubts.Adopt(theirs)
	}
}

func (c *Controller) hasCopyOfActive() bool {
	at := c.Receiver.Position()
	return at.SyncingGeneration == 0 && at.LogID != 0 && at.Generation == c.machine.Generation()
}

// copyFetched takes over a peer's doubt with its copy. A copy from a file may be older than this
// node's own loss, and a running standby's is not.
func (c *Controller) copyFetched(l *link) {
	if l.doubt.Waits() || c.Receiver.Position().LogID != 0 || c.Store.Doubts.Current() == nil {
		c.Store.Doubts.Adopt(l.doubt)
	}
}

// savedLocksArrived notes the saved locks of a node that has returned late. The next heartbeat ends
// the doubt if they are the latest.
func (c *Controller) savedLocksArrived(generation uint64) {
	if c.isActive() && c.Reconciler.HasHistory() {
		c.origin.generation = max(c.origin.generation, generation)
	}
}

// Recover implements [engine.Engine]. It ends the doubt of a node whose locks are not a copy.
func (c *Controller) Recover(dryRun bool, by string) (engine.Recovery, error) {
	switch s := c.Status(); {
	case s.Doubt == nil:
		return engine.Recovery{}, fmt.Errorf("%w: this node has lost no locks, and does not run replication quorum", engine.ErrCannotRecover)
	case s.IsCopy && s.Active != "":
		return engine.Recovery{}, fmt.Errorf("%w: this node has the locks of %s; recover that node", engine.ErrCannotRecover, s.Active)
	default:
		return c.EndDoubt(s.Doubt, dryRun, by), nil
	}
}
