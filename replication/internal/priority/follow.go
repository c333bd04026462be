package priority

import (
	"go.uber.org/zap"

	"github.com/caddylock/caddylock/replication/internal/copies"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/internal/priority/logship"
	"github.com/caddylock/caddylock/replication/internal/service"
	"github.com/caddylock/caddylock/replication/internal/shards"
	"github.com/caddylock/caddylock/replication/role"
)

// redirect sends the clients to the active node.
func (c *Controller) redirect(addr string, generation uint64) {
	c.followed = copies.Source{Addr: addr, Generation: generation}
	c.wait.ended, c.wait.logged = false, ""
	clear(c.formerDials)
	c.setService(service.Status{Mode: service.Redirecting, Active: addr, Generation: generation})
	c.Clients.AnnounceActive(addr, generation)
	c.Env.Go(func() { c.Store.Follow(generation) })
}

// join asks the active node for a copy. It first sends the locks that only this node has, because
// the copy overwrites them.
func (c *Controller) join(addr string, generation uint64) {
	c.Receiver.Cancel()
	l := c.links[addr]
	if l == nil {
		return
	}

	// The heartbeat says which locks the peer lacks.
	knowsCopy := l.peer.Heard && (!l.peer.Described || l.peer.Copy.Lineage.Last().Generation >= generation)
	l.joinDue = !knowsCopy && (c.own.isPending() || c.own.onDisk || c.owesGrants)
	if l.joinDue {
		return
	}

	c.captureIfLacking(l)
	c.sendOwnCopy(l)
	c.Receiver.Join(l.Link, generation)
}

// heardActive is called after each heartbeat of the followed node.
func (c *Controller) heardActive(l *link) {
	if l.peer.Stopping {
		c.followed.StopsAt, c.wait.stopHeardAt = l.peer.Position, c.Env.Now()
	}
	if l.joinDue {
		c.join(l.Addr(), c.machine.Generation())
	}
	hasCopy := c.hasCopyOfActive()
	c.judge(func(v *copies.View) { v.Follow(&l.peer, hasCopy) })
	c.retireOwnCopy(l)
}

// retryJoin asks again for a copy that was too large.
func (c *Controller) retryJoin() {
	if active := c.machine.Following(); active != "" && c.Receiver.RetryDue() {
		c.join(active, c.machine.Generation())
	}
}

// fetch takes a more complete copy from another standby before this node becomes active.
func (c *Controller) fetch(addr string) {
	c.Receiver.Cancel()
	if c.owesGrants && c.own.Saved == nil {
		c.captureTables()
	}

	if l := c.links[addr]; l != nil {
		c.captureIfLacking(l)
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

// copyCompleted is called when the tables first have all locks of the followed node.
func (c *Controller) copyCompleted() {
	at := c.Receiver.Position()
	c.owesGrants = false
	c.ownCopyMerged(c.Receiver.BeganAt())
	c.SignalChange()

	// The node may have lost the active node while the last frames were on their way.
	l := c.links[c.followed.Addr]
	if l == nil {
		c.lineage = c.lineage.At(at)
		return
	}
	c.lineage = l.peer.Copy.Lineage.At(at)
	c.judge(func(v *copies.View) { v.Follow(&l.peer, true) })
	c.retireOwnCopy(l)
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
		c.copyCompleted()
	}
	if first || c.machine.Offered() {
		c.step(role.CopyAdvanced{})
	}
}

func (c copyListener) CopyDiscarded() {
	c.discardLocks()
	c.lineage = nil
	c.ownCopyMerged(c.announcedPosition()) // The active node has received them, and they must not return weeks later.
}

func (c copyListener) FetchEnded(addr string, complete bool) {
	if l := c.links[addr]; complete && l != nil {
		c.own.Sole = c.own.Sole || l.peer.Copy.Gap.IsOpen() && l.peer.Copy.Gap.Have < c.own.Position().Generation
		c.judge(func(v *copies.View) { v.Compare(&l.peer) })
		c.lineage = l.peer.Copy.Lineage.At(c.Receiver.Position())
	}
	c.step(role.FetchEnded{Peer: addr, OK: complete})
}

func (c copyListener) FollowerInSync(addr string) {
	delete(c.lostStandbys, addr)
	c.checkAlone()
	c.checkAway()
	c.step(role.SyncChanged{Peer: addr, InSync: true})
}

func (c copyListener) FollowerLost(addr string, wasInSync bool) {
	c.Reconciler.KeepTombstones()
	c.own.partedAt = c.Sender.Position().Index
	c.checkAlone()
	if wasInSync {
		c.lostStandbys[addr] = c.Env.Now()
		c.step(role.SyncChanged{Peer: addr})
	}
}
