package priority

import (
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/engine"
	"github.com/caddylock/caddylock/replication/internal/store"
	"github.com/caddylock/caddylock/replication/role"
)

// slowDiskHoldOff is how long the role stays away from a node that has yielded. Only the next takeover shows
// whether its disk has recovered, and that pauses the clients again.
const slowDiskHoldOff = 10 * time.Minute

// yieldToQuickerDisk hands off during a takeover if this node's disk is slow and its successor's is not. A new
// journal takes about a dozen syncs, and holders cannot renew meanwhile. If all disks are slow, the node stays,
// because the successor would only begin again. It tries once in each generation.
func (c *Controller) yieldToQuickerDisk() {
	generation := c.Shards.Tokens.Generation()
	if c.machine.Role() != role.Active || c.yieldedIn == generation || !c.Store.Journal.BeginsSlowly(generation) {
		return
	}
	successor := c.links[c.machine.Successor()]
	if successor == nil || successor.quickIn != generation {
		return
	}

	c.yieldedIn = generation
	c.Env.Log().Warn("the disk is slow: handing off to a node with a faster one", zap.String("event", "disk-slow"), zap.String("peer", successor.Addr()))
	drainLeft := c.machine.PeerInfo(c.config.Advertise).HeldOff
	c.step(&role.HandoffRequested{Keep: max(slowDiskHoldOff, drainLeft)})
}

// An active node cannot tell a disk that hangs from one that is slow, and slow storage is often slow for all nodes. A
// takeover then pauses the clients for far longer than the late call does. So the node asks its standbys to time their
// disks as soon as a call is late. The answer of a healthy disk has arrived when that call is overdue.

// diskComparison has this node's part in that.
type diskComparison struct {
	// lateCall is the call that the active node's heartbeats name, or 0.
	lateCall lockcore.Instant
	// asked is the last call for which this standby has begun to time its disk, and own is its last result.
	asked lockcore.Instant
	own   engine.DiskTime
	// timing reports whether it is still waiting for its disk.
	timing bool
}

// announceLateCall tells the standbys at once of a call that has taken a quarter of the failure timeout.
func (c *Controller) announceLateCall(lag store.Lag) {
	late := lag.Since
	if !c.isActive() || c.Env.Now().Since(late) < c.Env.Options().FailureTimeout/4 {
		late = 0
	}
	isNew := late != 0 && late != c.disks.lateCall
	c.disks.lateCall = late
	if isNew {
		c.step(role.Changed{})
	}
}

// timeDisk answers the active node's late call. Only one answer is under way at a time, because the nodes may share
// their storage.
func (c *Controller) timeDisk(lateCall lockcore.Instant) {
	d := &c.disks
	if lateCall == 0 || lateCall == d.asked || d.timing {
		return
	}

	d.asked, d.timing = lateCall, true
	c.Env.Go(func() {
		took, ok := c.Store.Journal.TimeDisk()
		c.Mu.Lock()
		defer c.Mu.Unlock()
		d.timing = false
		if ok {
			d.own = engine.DiskTime{Call: lateCall, Took: took}
			c.step(role.Changed{})
		}
	})
}

// successorHasBetterDisk reports whether the active node should leave its disk. That is so once a call is overdue, and
// has taken four times as long as a sync of the successor has just taken.
func (c *Controller) successorHasBetterDisk(lag store.Lag) bool {
	successor := c.links[c.machine.Successor()]
	switch {
	case lag.Hopeless:
		return true
	case !lag.Overdue || successor == nil || successor.diskTime == nil:
		return false
	}

	answer := successor.diskTime
	return lag.Since != 0 && answer.Call == lag.Since && c.Env.Now().Since(lag.Since) >= 2*answer.Took
}
