package priority

import (
	"maps"
	"slices"
	"time"

	"github.com/caddylock/caddylock/replication/internal/env"
	"github.com/caddylock/caddylock/replication/internal/store"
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
	// merging lists the former rivals that have not been in sync since, while this node is active.
	merging []string
	// unmerged has the locks that the last stop kept from a merge, or is nil.
	unmerged *store.State
	// keptUnmerged reports whether this process has saved such locks.
	keptUnmerged bool
}

func (h *healing) noteMerging(addr string) {
	if !slices.Contains(h.merging, addr) {
		h.merging = append(h.merging, addr)
	}
}

// awaitRivalGrants makes the clients wait when the role machine has found a new rival. It must run
// before the machine's outputs are applied.
func (c *Controller) awaitRivalGrants() {
	h, current := &c.healing, c.machine.Rivals()
	maps.DeleteFunc(h.rivals, func(addr string, awaited bool) bool { return !awaited && !slices.Contains(current, addr) })
	for _, addr := range current {
		if _, known := h.rivals[addr]; !known {
			h.rivals[addr] = true
			h.noteMerging(addr)
			c.Reconciler.DropHistory()
			c.State.SetHealing(true)
			c.Env.SetAlarm(&h.alarm, MaxHealing)
		}
	}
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
