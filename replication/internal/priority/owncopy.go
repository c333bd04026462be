package priority

import (
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/copies"
	"github.com/caddylock/caddylock/replication/internal/engine"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/internal/shards"
	"github.com/caddylock/caddylock/replication/internal/store"
	"github.com/caddylock/caddylock/replication/role"
)

// A node gives up its own locks in three steps, so that a cluster never throws away its last copy:
//
//  1. It passes the locks that the active node has never seen to that node, or merges them into its own
//     tables if it becomes active.
//  2. It receives the active node's copy, which now has them.
//  3. It removes its journal once the active node's journal has reached that copy.

// ownCopy is what is left of the locks that this node has saved or decided.
type ownCopy struct {
	// Memory has the saved locks until step 2, because another copy may overwrite the tables.
	store.Memory
	// mergedAt is where the copy of step 2 began, or zero before it.
	mergedAt oplog.Position
	// onDisk reports whether step 3 is still to come.
	onDisk bool
	// partedAt is the end of the active node's log when it last lost a standby. reached is the place in
	// that log that the manifest has.
	partedAt, reached uint64
	// savingAlone counts the unfinished writes that tell the manifest that the last standby is gone.
	savingAlone int
	// quorum is the ID of the quorum that this node has left, or 0. It names that log in the lineage.
	quorum uint64
}

func (o *ownCopy) isPending() bool { return o.Saved != nil || o.Unmerged != nil }

// captureTables keeps the locks in the tables for step 1.
func (c *Controller) captureTables() {
	saved, err := c.Store.Capture()
	if err != nil {
		c.Store.Doubts.ReportLoss("this node could not keep its locks for a merge: " + err.Error())
		return
	}
	c.own.Saved = saved
	c.own.Lineage = c.lineage.At(c.Receiver.Position())
	c.own.Sole = true
}

// captureIfLacking returns to step 1 if the peer needs the locks in this standby's tables.
func (c *Controller) captureIfLacking(l *link) {
	at := c.Receiver.Position()
	if c.own.Saved != nil || c.owesGrants || at.SyncedShards > 0 {
		return
	}

	if l.peer.NeedsStandbyCopy(c.lineage.At(at), c.own.onDisk, c.own.quorum) {
		c.captureTables()
		c.own.mergedAt = oplog.Position{}
	}
}

// saved describes the saved locks for a merge.
func (o *ownCopy) saved(now lockcore.Instant) copies.Returning {
	return copies.Returning{Lineage: o.Lineage, Holders: o.Saved.Holders(now), HadStandby: !o.Sole, Reached: o.Reached}
}

// unmerged describes the locks of a merge that release 0.3 has left unfinished.
func (o *ownCopy) unmerged(now lockcore.Instant) copies.Returning {
	return copies.Returning{Holders: o.Unmerged.Holders(now)}
}

// sendOwnCopy is step 1 for a node that joins. It needs the peer's heartbeat.
func (c *Controller) sendOwnCopy(l *link) {
	own, now := &c.own, c.Env.Now()
	plan := func(r copies.Returning) copies.Merge {
		r.Holders = l.merge.KeepAlive(r.Holders)
		if !l.peer.Described {
			return r.Into(nil)
		}
		return r.Into(l.peer.Copy.Lineage)
	}

	if c.owesGrants {
		// The locks of a replaced shard were merged before that, and may have been released since.
		at, replaced := c.Receiver.Position(), c.Receiver.Replaced()
		if replaced != [shards.Count]bool{} {
			at.SyncedShards = max(at.SyncedShards, 1)
		}
		tables := c.Reconciler.Tables(&l.merge, c.lineage.At(at), replaced)
		c.Reconciler.PreviewTombstones(&l.merge)
		c.Reconciler.Send(&l.merge, plan(tables))
		c.Reconciler.SendTombstones(&l.merge)
	}
	if own.Unmerged != nil {
		c.logUnseen(c.Reconciler.Send(&l.merge, plan(own.unmerged(now))))
	}
	if own.Saved == nil {
		return
	}

	merge := plan(own.saved(now))
	if !l.peer.Described {
		// A quorum's node names no lineage. It goes on from this node's standby, if there was one.
		if !own.Sole {
			return
		}
		merge.Outage = true
	}
	if merge.Outage && l.mergesSaved {
		// An earlier release drops saved locks from before its last start, so they go under its own generation.
		l.QueueControl(engine.MergeMessage{SavedGeneration: c.machine.Generation(), Downtime: own.Saved.Downtime(now)})
		merge.Grants = own.Saved.Restored(now, c.Env.Options())
	}
	c.logUnseen(c.Reconciler.Send(&l.merge, merge))
}

// mergeOwnCopy is step 1 for a node that becomes active. Its next journal replaces the other steps.
func (c *Controller) mergeOwnCopy() {
	own, now := &c.own, c.Env.Now()
	c.logUnseen(c.Reconciler.MergeOwn(own.unmerged(now).Into(c.lineage), 0))

	if own.Saved != nil {
		merge := own.saved(now).Into(c.lineage)
		var downtime time.Duration
		if merge.Outage {
			merge.Grants = own.Saved.Restored(now, c.Env.Options())
			downtime = own.Saved.Downtime(now)
		}
		c.logUnseen(c.Reconciler.MergeOwn(merge, downtime))
	}
	own.Saved, own.Unmerged = nil, nil
}

func (c *Controller) logUnseen(held int) {
	if held > 0 {
		c.Env.Log().Info("merging the saved locks that the cluster has not seen", zap.String("event", "unmerged-merged"), zap.Int("held", held))
	}
}

// ownCopyMerged is step 2.
func (c *Controller) ownCopyMerged(at oplog.Position) {
	c.own.Saved, c.own.Unmerged = nil, nil
	c.own.mergedAt = at
	c.startup.joined = true
}

// retireOwnCopy is step 3, if its time has come. l leads to the followed node.
func (c *Controller) retireOwnCopy(l *link) {
	own, generation := &c.own, c.machine.Generation()
	if l.peer.Secured == nil || l.peer.Secured.Generation == generation {
		c.Store.NoteFollowed(generation)
	}
	if !l.peer.ReplacesJournal(own.mergedAt) {
		return
	}

	if own.onDisk {
		own.onDisk = false
		c.Env.Log().Info("the active node has this node's locks: its journal replaces this one", zap.String("event", "journal-superseded"))
		c.SignalChange()
	}
	if c.Store.Journal.Retire() {
		c.Env.Go(func() {
			c.Store.Settle(c.Env.Context)
			c.Store.Follow(generation)
		})
	}
}

// secureMerged writes the locks of a joining peer to the journal at once, and then tells the peers.
func (c *Controller) secureMerged(l *link) {
	if !l.peer.BringsLocks() || c.fitness.Stalled || c.Store.Journal.Secured() == nil {
		return
	}

	c.Env.Go(func() {
		c.Store.Settle(c.Env.Context)
		c.Mu.Lock()
		defer c.Mu.Unlock()
		c.step(role.Changed{})
	})
}

// announceSecured tells the peers at once that this node's journal has begun. Its predecessor may be
// waiting for that to stop.
func (c *Controller) announceSecured() {
	if secured := c.Store.Journal.Secured(); secured != nil && secured.Generation != c.announcedSecured {
		c.announcedSecured = secured.Generation
		c.step(role.Changed{})
	}
}

// checkAlone records which copies can make up for a loss of the active node's journal. None can if it has
// no standby in sync. If only some peers are in sync, it records a place in its log that the others lack.
func (c *Controller) checkAlone() {
	if c.tables != promoted || c.standbyDue != 0 {
		return
	}
	inSync := c.Sender.CountInSync()
	changed := c.Store.SetAlone(inSync == 0)
	if changed && inSync == 0 && c.State.Gate.Active() {
		c.own.savingAlone++
		c.Env.Go(c.saveAlone)
	}

	if inSync == 0 || inSync == len(c.config.Peers)-1 || c.own.reached > c.own.partedAt {
		return
	}

	if acked := c.Sender.Acknowledged(); acked > c.own.reached {
		place := c.lineage.Last()
		place.Index = acked
		c.own.reached = acked
		c.Store.SetReached(place)
	}
}

// checkAway records which peers of the active node are down. They cannot take over if it crashes, so its next
// start does not wait for them.
func (c *Controller) checkAway() {
	if c.tables == promoted {
		c.Store.SetAway(slices.DeleteFunc(c.otherPeers(), func(addr string) bool { return c.machine.Live(addr) || c.machine.ReachedByOthers(addr) }))
	}
}

// saveAlone releases the replies that have waited for the lost standby, once the manifest knows of the loss.
// After a power cut, the node would otherwise take that standby's copy for complete, and report nothing.
func (c *Controller) saveAlone() {
	c.Store.AwaitManifest()

	c.Mu.Lock()
	defer c.Mu.Unlock()
	c.own.savingAlone--
	c.step(role.Changed{})
}

// keepOwnCopy begins the three steps for a node that has stopped deciding.
func (c *Controller) keepOwnCopy(wasRival bool) {
	c.Store.Journal.Pause()
	c.own.mergedAt = oplog.Position{}
	c.own.onDisk = c.Dir != nil

	if problem := c.Store.Journal.Status().Error; wasRival && problem != "" {
		c.Env.Log().Warn("cannot save the locks for a merge: they are lost if this node crashes before it ends; keep it running until both nodes are in sync",
			zap.String("event", "unmerged-not-stored"), zap.String("error", problem))
	}
}
