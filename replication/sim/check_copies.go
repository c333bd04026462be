package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/caddylock/caddylock/lockcore"
)

// inventory lists a node's locks and resendable waiters at one instant.
type inventory struct {
	at    time.Duration
	held  map[string]heldLock
	queue map[string][]acquire
	// keys are the keys of held and queue, in a reproducible order.
	keys []string
}

type heldLock struct {
	token       uint64
	client      string
	tag         uint64
	lease, left time.Duration
}

// acquire identifies a resendable acquire.
type acquire struct {
	client string
	tag    uint64
}

func takeInventory(p *process) *inventory {
	inv := &inventory{at: p.host.w.now, held: map[string]heldLock{}, queue: map[string][]acquire{}}
	p.node.Walk(func(h *lockcore.Held) {
		inv.keys = append(inv.keys, string(h.Key))
		inv.held[string(h.Key)] = heldLock{h.Token, h.Owner.Client, h.Tag, h.Lease, h.Left}
	}, func(a *lockcore.Waiting) {
		if a.Survives() {
			if len(inv.queue[string(a.Key)]) == 0 {
				inv.keys = append(inv.keys, string(a.Key))
			}
			inv.queue[string(a.Key)] = append(inv.queue[string(a.Key)], acquire{a.Owner.Client, a.Tag})
		}
	})
	return inv
}

// diff describes the first difference between a copy and its original, or returns "". It ignores
// the remaining times, because clocks may disagree.
func (inv *inventory) diff(original *inventory) string {
	for _, key := range slices.Concat(original.keys, inv.keys) {
		a, held := original.held[key]
		b, copied := inv.held[key]
		switch {
		case held != copied:
			return fmt.Sprintf("%s is held: %t (token %d), in the copy: %t (token %d)", key, held, a.token, copied, b.token)
		case a.token != b.token || a.client != b.client || a.tag != b.tag || a.lease != b.lease:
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

// checkPeriodically schedules the active nodes' self-checks and the comparison of copies.
func (w *world) checkPeriodically() {
	w.after(w.plan.options.FailureTimeout/3, func() {
		for _, h := range w.hosts {
			if p := h.proc; p != nil && p.serving {
				if err := p.node.Check(); err != nil {
					w.failErr(fmt.Errorf("%w (at %s)", err, h.name))
				}
			}
		}
		w.compareCopies()
		w.checkPeriodically()
	})
}
