package priority

import (
	"maps"
	"slices"
	"time"

	"github.com/caddylock/caddylock/internal/peer"
	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/env"
)

// MaxHealing bounds the time for which clients wait for a rival's grants. The rival may have
// disappeared again.
const MaxHealing = 500 * time.Millisecond

// healing is the end of a partition at the node that stays active. Clients wait until the rivals'
// grants have arrived. This node would otherwise grant held keys, and refuse their holders.
type healing struct {
	// rivals maps each recent rival to whether its grants are still awaited.
	rivals map[string]bool
	alarm  env.Alarm
}

// checkCutOff tells the sessions whether this node may be cut off. That lasts until each lost standby is in
// sync again, so that its renewals are merged, or is known to have stopped.
func (c *Controller) checkCutOff() {
	var latest lockcore.Instant
	for addr, at := range c.lostStandbys {
		if c.machine.MayRun(addr) {
			latest = max(latest, at)
		} else {
			delete(c.lostStandbys, addr)
		}
	}
	c.State.SetCutOffAt(latest)
}

// LookForRivals makes the clients of an active node wait while it dials the silent peers that may be active too.
// Call it when clients return after a silence in which a lease has expired.
//
// The node may have been cut off from everyone, and then the network has just healed. The holder may have
// renewed that lease on the other side. Clients redial faster than peers, so a waiter would otherwise get the
// key before the merge, and evict the holder.
func (c *Controller) LookForRivals() {
	c.Mu.Lock()
	defer c.Mu.Unlock()
	if c.machine == nil || c.tables != promoted {
		return
	}

	uncompared := c.Store.Doubts.Standing().Gap.Peers
	for _, addr := range c.otherPeers() {
		mayRun := c.machine.MayRun(addr) || slices.Contains(uncompared, addr)
		if mayRun && c.dialErrors[addr].why == peer.Silent {
			c.Transport.Redial(addr)
			c.beginHealing()
		}
	}
}

// awaitRivalGrants makes the clients wait when the role machine has found a new rival. It must run
// before the machine's outputs are applied.
func (c *Controller) awaitRivalGrants() {
	h, current := &c.healing, c.machine.Rivals()
	maps.DeleteFunc(h.rivals, func(addr string, awaited bool) bool { return !awaited && !slices.Contains(current, addr) })
	for _, addr := range current {
		if _, known := h.rivals[addr]; !known {
			c.awaitGrants(addr)
		}
	}
}

// awaitSavedGrants makes the clients of a new active node wait for the peers that have locks from
// another log than the one that it continues.
func (c *Controller) awaitSavedGrants() {
	for _, l := range c.sortedLinks() {
		if l.peer.BringsOtherLog(c.lineage) {
			c.awaitGrants(l.Addr())
		}
	}
}

func (c *Controller) awaitGrants(addr string) {
	c.healing.rivals[addr] = true
	c.beginHealing()
}

func (c *Controller) beginHealing() {
	c.State.SetHealing(true)
	c.Env.SetAlarm(&c.healing.alarm, MaxHealing)
}

// grantsArrived notes that no more grants or tombstones will come from the peer.
func (c *Controller) grantsArrived(l *link) {
	c.Reconciler.ReportConflicts(&l.merge)
	h := &c.healing
	if !h.rivals[l.Addr()] {
		return
	}
	h.rivals[l.Addr()] = false
	for _, awaited := range h.rivals {
		if awaited {
			return
		}
	}
	c.endHealing()
}

func (c *Controller) healingTimedOut() {
	c.Mu.Lock()
	defer c.Mu.Unlock()
	for addr := range c.healing.rivals {
		c.healing.rivals[addr] = false
	}
	c.endHealing()
}

func (c *Controller) endHealing() {
	c.healing.alarm.Stop()
	c.Clients.ExpectOldTokens()
	c.State.SetHealing(false)
	c.Env.Go(c.Clients.RetryBuffered)
}
