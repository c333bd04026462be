package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/caddylock/caddylock/lockcore"
)

// inventory is what a node holds at a moment.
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

// acquire names one that waits and can be repeated.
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

// differs says what a copy lacks or has too much; empty for nothing. Times are not
// compared: clocks need not agree.
func (inv *inventory) differs(of *inventory) string {
	for _, key := range slices.Concat(of.keys, inv.keys) {
		a, held := of.held[key]
		b, copied := inv.held[key]
		switch {
		case held != copied:
			return fmt.Sprintf("%s is held: %t (token %d), in the copy: %t (token %d)", key, held, a.token, copied, b.token)
		case a.token != b.token || a.client != b.client || a.tag != b.tag || a.lease != b.lease:
			return fmt.Sprintf("%s is held by %+v, in the copy by %+v", key, a, b)
		}
		if why := sameQueue(of.queue[key], inv.queue[key]); why != "" {
			return fmt.Sprintf("the queue of %s: %s", key, why)
		}
	}
	return ""
}

func sameQueue(of, copied []acquire) string {
	if len(of) != len(copied) {
		return fmt.Sprintf("%v wait, in the copy %v", of, copied)
	}
	for i := range of {
		if of[i] != copied[i] {
			return fmt.Sprintf("%v wait, in the copy in another order: %v", of, copied)
		}
	}
	return ""
}

// giverTo returns the handoff to the process, if it was made by the node that the
// process has followed, and nobody else has been active since.
func (w *world) giverTo(p *process, followed uint64) *handing {
	last := w.handed
	w.handed = nil
	if last == nil || last.to != p.host.addr || last.receiver != p || last.before == nil || last.generation != followed {
		return nil
	}
	return last
}

// tookOver compares what the successor of a planned handoff has with what there
// was.
func (w *world) tookOver(h *handing, p *process) {
	after := takeInventory(p)
	if why := after.differs(h.before); why != "" {
		w.fail("handoff-lossless", "%s takes over: %s", p.host.name, why)
		return
	}
	if !w.plan.single() {
		return // Clocks differ, and copies have been with nodes that knew other times.
	}
	slack := 2 * time.Millisecond
	if w.plan.class == crashes {
		// What was decided last may be lost, and copies differ by what it took to get
		// there.
		slack = w.plan.options.FailureTimeout / 4
	}
	for _, key := range keyNames {
		held, ok := after.held[key]
		due := w.history.issued[held.token].ends - w.now
		if ok && held.left < due-slack {
			w.fail("handoff-lossless", "%s takes over: %s has %s left, and not %s", p.host.name, key, held.left, due)
		}
	}
}

// compareCopies compares every standby that has got as far as the active node with
// it.
func (w *world) compareCopies() {
	a := w.active()
	if a == nil || a.paused || a.proc.reign == nil {
		return
	}
	at := a.proc.node.Status().Position
	var of *inventory
	for _, h := range w.hosts {
		p := h.proc
		if p == nil || h == a || p.serving {
			continue
		}
		st := p.node.Status()
		if st.Position != at || st.Active != a.addr || at.Generation != a.proc.reign.generation {
			continue
		}
		if of == nil {
			of = takeInventory(a.proc)
		}
		w.count(sometimesCopiesCompared)
		if why := takeInventory(p).differs(of); why != "" {
			w.fail("handoff-lossless", "the copy of %s is not that of %s at %+v: %s", h.name, a.name, at, why)
		}
	}
}

// active returns the node that decides, the one of the greatest generation of
// several; nil for none.
func (w *world) active() (active *host) {
	for _, h := range w.hosts {
		if h.proc == nil || !h.proc.serving || h.proc.reign == nil {
			continue
		}
		if active == nil || h.proc.reign.generation > active.proc.reign.generation {
			active = h
		}
	}
	return active
}

// sample looks at all nodes now and then.
func (w *world) sample() {
	w.after(w.plan.options.FailureTimeout/3, func() {
		for _, h := range w.hosts {
			if p := h.proc; p != nil && p.serving {
				if err := p.node.Check(); err != nil {
					w.failErr(fmt.Errorf("%w (at %s)", err, h.name))
				}
			}
		}
		w.compareCopies()
		w.sample()
	})
}
