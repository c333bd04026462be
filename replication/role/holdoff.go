package role

import (
	"maps"
	"time"

	"github.com/caddylock/caddylock/lockcore"
)

// HoldOffs says until when each node should not be active. Both engines use it.
//
// Each node announces its own hold-off, and the active node announces all. So a hold-off outlives the
// restart of any one node. It does not prevent a failover, but the node then hands the role on.
type HoldOffs struct {
	// Self is this node's address.
	Self string
	// until lacks Self until this node knows its own hold-off.
	until map[string]lockcore.Instant
}

// Until returns the end of a node's hold-off, which may have passed.
func (o *HoldOffs) Until(addr string) lockcore.Instant { return o.until[addr] }

// Left returns the rest of a node's hold-off, or 0.
func (o *HoldOffs) Left(addr string, now lockcore.Instant) time.Duration {
	return o.until[addr].Until(now)
}

// Set replaces a node's hold-off.
func (o *HoldOffs) Set(addr string, now lockcore.Instant, d time.Duration) {
	if o.until == nil {
		o.until = make(map[string]lockcore.Instant)
	}
	o.until[addr] = now.Add(max(0, d))
}

// Announce returns the hold-offs for a heartbeat. This node's own stays in it after its end, because
// a peer may have missed that it was shortened.
func (o *HoldOffs) Announce(now lockcore.Instant, active bool) (all map[string]time.Duration) {
	for addr := range o.until {
		if left := o.Left(addr, now); addr == o.Self || active && left > 0 {
			if all == nil {
				all = make(map[string]time.Duration)
			}
			all[addr] = left
		}
	}
	return all
}

// Hear takes the hold-offs from a peer's heartbeat. followed reports whether the peer is the active
// node that this one follows.
func (o *HoldOffs) Hear(from string, h *Heartbeat, now lockcore.Instant, followed bool) {
	if left, ok := h.HeldOff[from]; ok {
		o.Set(from, now, left)
	} else if h.Role == Active {
		delete(o.until, from) // It has restarted, or runs a release that stays active.
	}
	if !followed {
		return
	}
	maps.DeleteFunc(o.until, func(addr string, _ lockcore.Instant) bool { return addr != o.Self && addr != from })
	for addr, left := range h.HeldOff {
		if _, known := o.until[addr]; !known {
			o.Set(addr, now, left)
		}
	}
	if h.Chosen == o.Self {
		o.Set(o.Self, now, 0)
	}
}

// Chooses reports whether an operator's handoff ends the hold-off of its successor. It does not if
// the operator only wants the role away from the active node for a while.
func Chooses(to string, keep time.Duration) bool { return to != "" || keep == 0 }
