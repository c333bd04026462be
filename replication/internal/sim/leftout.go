package sim

import (
	"slices"
	"time"
)

// runLeftOut is the phase with faults of the class leftOut. One node, which nobody stops, is missing from the
// list of one peer or of all. The other nodes then restart or hand off, one at a time.
func (w *world) runLeftOut() {
	left := pick(w.rand, w.hosts...)
	others := slices.DeleteFunc(slices.Clone(w.hosts), func(h *host) bool { return h == left })
	mistaken := others
	if w.chance(0.5) {
		mistaken = []*host{pick(w.rand, others...)}
	}

	wrongList := slices.DeleteFunc(slices.Clone(w.peers), func(addr string) bool { return addr == left.addr })
	for _, h := range mistaken {
		w.tracef("the list of %s lacks %s", h.name, left.name)
		h.peers = wrongList
		h.reconfigure()
		w.rest()
	}

	for range 2 + w.rand.IntN(5) {
		h := pick(w.rand, others...)
		if w.chance(0.2) {
			h.requestHandoff("", 0)
		} else {
			w.stopAndWait(h)
			w.runFor(w.between(0, 3*w.plan.options.FailureTimeout))
			h.boot()
		}
		w.rest()
	}
}

// rest leaves the nodes enough time for a copy and a failback, and checks that one of them serves.
func (w *world) rest() {
	o := &w.plan.options
	w.witness.visit()
	w.runFor(4*o.FailureTimeout + o.FailbackDelay + w.between(0, time.Second))
	w.until("no-stall", 4*o.FailureTimeout, func() string {
		if w.active() == nil {
			return "no node serves"
		}
		return ""
	})
}
