package priority

import (
	"slices"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/internal/priority/logship"
	"github.com/caddylock/caddylock/replication/internal/service"
	"github.com/caddylock/caddylock/replication/internal/shards"
	"github.com/caddylock/caddylock/replication/role"
)

// redirect sends the clients to the active node.
func (c *Controller) redirect(addr string, generation uint64) {
	c.startup.sawActive = true
	c.setService(service.Status{Mode: service.Redirecting, Active: addr, Generation: generation})
	c.Clients.AnnounceActive(addr, generation)
	if !c.startup.owesSaved() || c.startup.restoredFromPeer {
		c.startup.neverJoined = false
		if !c.healing.keptUnmerged {
			c.keepUnmerged()
		}
		c.Env.Go(func() {
			c.Store.WriteUnmerged()
			c.Store.Follow(generation)
		})
	}
}

// join asks the active node for a copy. It first sends the locks that only this node has, because
// the copy overwrites them.
func (c *Controller) join(addr string, generation uint64) {
	c.Receiver.Cancel()
	l := c.links[addr]
	switch {
	case l == nil:
		return
	case !l.gotHeartbeat && (c.healing.unmerged != nil || c.owesGrants && c.Shards.HasShared()):
		l.joinDue = true // The heartbeat says whether the peer reads shared locks.
		return
	}
	c.sendUnmerged(l)
	switch {
	case c.owesGrants:
		c.Reconciler.PreviewTombstones(&l.merge)
		c.sendGrants(l)
		c.Reconciler.SendTombstones(&l.merge)
	case c.startup.owesSaved() && !l.gotHeartbeat:
		return // The heartbeat says whether the peer merges saved locks. Then joinAfterHeartbeat runs.
	case c.startup.owesSaved():
		c.sendSavedLocks(l)
	}
	l.joinDue = false
	c.Receiver.Join(l.Link, generation)
}

// sendGrants skips the shards that a copy has replaced. Their locks were merged before that, and
// may have been released since.
func (c *Controller) sendGrants(l *link) { c.Reconciler.SendGrants(&l.merge, c.Receiver.Replaced()) }

// retryJoin asks again for a copy that was too large.
func (c *Controller) retryJoin() {
	if active := c.machine.Following(); active != "" && c.Receiver.RetryDue() {
		c.join(active, c.machine.Generation())
	}
}

// fetch takes a more complete copy from another standby before this node becomes active.
func (c *Controller) fetch(addr string) {
	c.Receiver.Cancel()
	if l := c.links[addr]; l != nil {
		c.Receiver.Fetch(l.Link)
	} else {
		c.step(role.FetchEnded{Peer: addr})
	}
}

// announcedPosition returns the end of the active node's log according to its last heartbeat.
func (c *Controller) announcedPosition() oplog.Position {
	return c.machine.PeerInfo(c.machine.Following()).Position
}

func (c *Controller) discardLocks() {
	c.Shards.Clear()
	c.Env.Log().Warn("discarded this node's copy of the locks", zap.String("event", "locks-forgotten"), zap.Int("shards", shards.Count))
}

// copyListener implements the listeners of package logship. They are called with Mu held.
type copyListener struct{ *Controller }

func (c copyListener) LinkTo(addr string) *logship.Link {
	if l := c.links[addr]; l != nil {
		return l.Link
	}
	return nil
}

func (c copyListener) CopyAdvanced(first bool) {
	if first {
		c.retireSavedLocks()
		c.retireUnmerged()
		c.owesGrants = false
		c.SignalChange()
	}
	if first || c.machine.Offered() {
		c.step(role.CopyAdvanced{})
	}
}

func (c copyListener) CopyDiscarded() {
	c.discardLocks()
	c.retireSavedLocks() // The active node has received them, and they must not return weeks later.
	c.retireUnmerged()
}

func (c copyListener) FetchEnded(addr string, complete bool) {
	c.startup.restoredFromPeer = c.startup.restoredFromPeer || complete
	if l := c.links[addr]; complete && l != nil {
		c.copyFetched(l)
	}
	c.step(role.FetchEnded{Peer: addr, OK: complete})
}

func (c copyListener) FollowerInSync(addr string) {
	c.healing.merging = slices.DeleteFunc(c.healing.merging, func(rival string) bool { return rival == addr })
	c.Reconciler.PeerReturned(addr, c.otherPeers())
	c.step(role.SyncChanged{Peer: addr, InSync: true})
}

func (c copyListener) FollowerLost(addr string, wasInSync bool) {
	c.Reconciler.KeepTombstones()
	if wasInSync {
		c.step(role.SyncChanged{Peer: addr})
	}
}
