package priority

import (
	"time"

	"go.uber.org/zap"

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
