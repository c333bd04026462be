package sim

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/caddylock/caddylock/lockcore"
)

// inventory lists a node's locks and resendable waiters at one instant.
type inventory struct {
	at time.Duration
	// held lists the holders of each key by ascending token.
	held  map[string][]heldLock
	queue map[string][]queued
	// keys are the keys of held and queue, in a reproducible order.
	keys []string
}

type heldLock struct {
	holder
	lease, left time.Duration
}

type queued struct {
	acquire
	limit lockcore.Limit
}

// acquire identifies a resendable acquire.
type acquire struct {
	client string
	tag    uint64
}

func takeInventory(p *process) *inventory {
	inv := &inventory{at: p.host.w.now, held: map[string][]heldLock{}, queue: map[string][]queued{}}
	p.node.Walk(func(h *lockcore.Held) {
		key := inv.addKey(h.Key)
		inv.held[key] = append(inv.held[key], heldLock{holderOf(h), h.Lease, h.Left})
	}, func(a *lockcore.Waiting) {
		if a.Survives() {
			key := inv.addKey(a.Key)
			inv.queue[key] = append(inv.queue[key], queued{acquire{a.Owner.Client, a.Tag}, a.Limit})
		}
	})
	for _, held := range inv.held {
		slices.SortFunc(held, func(a, b heldLock) int { return cmp.Compare(a.token, b.token) })
	}
	return inv
}

// addKey lists a key unless it already has a holder or a waiter.
func (inv *inventory) addKey(name []byte) (key string) {
	key = string(name)
	if inv.held[key] == nil && inv.queue[key] == nil {
		inv.keys = append(inv.keys, key)
	}
	return key
}

// holders returns the holders of a key without their leases.
func (inv *inventory) holders(key string) (hs holders) {
	for _, held := range inv.held[key] {
		hs = append(hs, held.holder)
	}
	return hs
}

// diff describes the first difference between a copy and its original, or returns "". It ignores
// the remaining times, because clocks may disagree.
func (inv *inventory) diff(original *inventory) string {
	for _, key := range slices.Concat(original.keys, inv.keys) {
		a, b := original.held[key], inv.held[key]
		if !slices.EqualFunc(a, b, func(a, b heldLock) bool { return a.holder == b.holder && a.lease == b.lease }) {
			return fmt.Sprintf("%s is held by %+v, in the copy by %+v", key, a, b)
		}
		if !slices.Equal(original.queue[key], inv.queue[key]) {
			return fmt.Sprintf("the queue of %s is %v, in the copy %v", key, original.queue[key], inv.queue[key])
		}
	}
	return ""
}

// compareCopies checks that every standby at the active node's position has an exact copy.
func (w *world) compareCopies() {
	a := w.active()
	if a == nil || a.paused || a.proc.term == nil {
		return
	}
	at := a.proc.node.Status().Position
	var original *inventory
	for _, h := range w.hosts {
		p := h.proc
		if p == nil || h == a || p.serving {
			continue
		}
		st := p.node.Status()
		if st.Position != at || st.Active != a.addr || at.Generation != a.proc.term.generation {
			continue
		}
		if original == nil {
			original = takeInventory(a.proc)
		}
		w.count(sometimesCopiesCompared)
		if why := takeInventory(p).diff(original); why != "" {
			w.fail("handoff-lossless", "the copy of %s differs from %s at %+v: %s", h.name, a.name, at, why)
		}
	}
}

// checkPeriodically schedules the checks of the active nodes' tables and the comparison of copies.
func (w *world) checkPeriodically() {
	w.after(w.plan.options.FailureTimeout/3, func() {
		for _, h := range w.hosts {
			if h.proc != nil {
				w.checkHangNoticed(h.proc)
			}
			if p := h.proc; p != nil && p.serving {
				w.checkTables(p)
				if err := p.node.Check(); err != nil {
					w.failErr(fmt.Errorf("%w (at %s)", err, h.name))
				}
			}
		}
		if w.quorum != nil {
			w.compareQuorumTables()
			w.noteWhole()
		} else {
			w.compareCopies()
		}
		w.checkPeriodically()
	})
}
