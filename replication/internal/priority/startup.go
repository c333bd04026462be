package priority

import (
	"context"
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/replication/config"
	"github.com/caddylock/caddylock/replication/internal/engine"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/internal/store"
	"github.com/caddylock/caddylock/replication/role"
)

// startup tracks a node from its start until it first decides or follows. Until then its state file
// stays valid, so a crash loses nothing.
type startup struct {
	// neverJoined reports whether that is still to come.
	neverJoined bool
	// sawActive reports whether another node has been active since the start.
	sawActive bool
	// storedGeneration is the generation bound found in the storage, or the journal's generation.
	storedGeneration uint64
	// endedQuorum is the ID of the last quorum that this node has left, or 0.
	endedQuorum uint64

	// hasSaved reports whether the node found a state file or a journal. servedBefore reports whether
	// it had a generation then, or cannot tell.
	hasSaved, servedBefore bool
	// restored reports whether the tables were filled from the state file, written at savedAt. A
	// single node leaves that to the store.
	restored bool
	savedAt  time.Time
	// fromJournal reports whether a journal took the place of the state file.
	fromJournal bool
	// mergesJournals reports whether this node became active without any other node's copy, and has
	// been so since. Only then can it be sure that it did not take over from a journal's node.
	mergesJournals bool
	// restoredFromPeer reports whether a peer's more complete copy has replaced the tables.
	restoredFromPeer bool
	// sentSaved reports whether the active node was sent the saved locks.
	sentSaved bool

	// ctx bounds the storing of the first generation, and activated is closed after it.
	ctx       context.Context
	activated chan struct{}
}

// owesSaved reports whether the tables hold saved locks that no active node has taken over.
func (s *startup) owesSaved() bool { return s.neverJoined && s.restored }

// Start joins the cluster, after [store.Store.Load]. A single node decides when Start returns.
func (c *Controller) Start(ctx context.Context, cfg config.Cluster) {
	ctx, cancel := context.WithTimeout(ctx, c.Store.StartTimeout())
	defer cancel()
	stored, saved := c.Store.LastBound(), c.Store.Saved()

	c.Mu.Lock()
	c.config = cfg
	c.Agreement.Configure(cfg)
	c.Sender.Configure(cfg.Peers)
	c.startup.neverJoined, c.startup.storedGeneration, c.startup.ctx = true, stored, ctx
	c.startup.hasSaved, c.healing.unmerged = saved != nil, c.Store.TakeUnmerged()
	c.startup.servedBefore = c.Store.MayHaveServed()
	single := !c.hasPeers()
	if !single {
		c.startup.ctx = c.Env.Context // The node may become active much later.
		c.restoreAsCopy(saved)
		if stored > 0 {
			stored++ // This node's decisions must rank above what peers saved in the same generation.
		}
	}
	c.startMachine(stored)
	c.Mu.Unlock()

	if single && !c.Env.Simulated {
		<-c.startup.activated
	}
}

// restoreAsCopy makes the saved locks this node's copy, which competes with the copies of its peers.
func (c *Controller) restoreAsCopy(saved *store.State) {
	if saved == nil {
		return
	}
	c.Store.Restore(saved)
	c.startup.restored, c.startup.savedAt, c.startup.fromJournal = true, saved.Written, saved.FromJournal
	if saved.FromJournal {
		c.startup.storedGeneration = saved.Generation // The bound is often ahead, and would void the journal's locks.
	}
	// SyncingGeneration prevents resuming a log that happens to have the same generation.
	c.Receiver.Reset(oplog.Position{Generation: saved.Generation, Index: saved.Index, SyncingGeneration: saved.Generation})
}

// activateAfterStart stores the first generation in the background, and then opens the tables.
func (c *Controller) activateAfterStart(generation uint64) {
	s := &c.startup
	if c.hasPeers() && !s.sawActive {
		c.Reconciler.StartHistory(generation, max(1, s.storedGeneration, c.Sender.Base().Generation))
	}
	s.mergesJournals = !s.sawActive && c.Sender.Base().LogID == 0
	s.neverJoined = false
	c.Store.Journal.Prepare()
	c.Env.Go(func() {
		c.Store.Activate(s.ctx, generation, !s.restored)
		c.finishActivation()
	})
}

func (c *Controller) finishActivation() {
	c.Mu.Lock()
	defer c.Mu.Unlock()
	s := &c.startup
	defer close(s.activated)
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

// sendSavedLocks sends the saved locks to an active node that can merge them.
func (c *Controller) sendSavedLocks(l *link) {
	if c.startup.sentSaved = l.mergesSaved && (l.mergesJournals || !c.startup.fromJournal); !c.startup.sentSaved {
		return
	}
	l.QueueControl(engine.MergeMessage{SavedGeneration: c.Receiver.Position().Generation, Downtime: max(0, c.Env.Wall().Sub(c.startup.savedAt))})
	c.sendGrants(l)
}

// joinAfterHeartbeat repeats a join that had to wait for the active node's heartbeat.
func (c *Controller) joinAfterHeartbeat(l *link) {
	if (l.joinDue || c.startup.owesSaved()) && c.machine.Following() == l.Addr() && c.Receiver.Idle() {
		c.join(l.Addr(), c.machine.Generation())
	}
}

// retireSavedLocks invalidates the state file once the active node has had its chance to merge it.
func (c *Controller) retireSavedLocks() {
	if !c.startup.owesSaved() {
		return
	}
	c.startup.neverJoined = false
	generation, sent, self := c.machine.Generation(), c.startup.sentSaved, c.config.Advertise
	c.Env.Go(func() {
		switch saved := c.Store.Saved(); {
		case sent || saved == nil:
		case saved.FromJournal:
			c.Env.Log().Info("another node has taken over: its locks replace the journal", zap.String("event", "journal-superseded"))
		default:
			c.Reconciler.LogLostLocks(self, saved.Held, c.Env.Wall().Sub(saved.Written))
		}
		c.Store.Follow(generation)
	})
}
