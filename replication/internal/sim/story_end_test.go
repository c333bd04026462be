package sim

import (
	"fmt"
	"time"
)

// end checks conservation after the last step of a story.
func (s *story) end() {
	s.at = "the end of the story, after " + s.at
	s.repair()
	s.w.closeSockets()
	o := &s.options
	s.w.until("conservation", o.ReconnectGrace+4*o.FailureTimeout+shutdownTimeout, s.releaseAll)
	s.w.checkHistories()
	s.w.checkConservation()
	s.advance(time.Millisecond)
}

// repair ends the faults that the story has left in place. Dead nodes stay dead.
func (s *story) repair() {
	s.w.tracef("--- the story has ended")
	s.networkHeals(nil)
	clear(s.w.net.stalled)
	s.w.net.bandwidth = s.w.plan.bandwidth
	for _, h := range s.w.hosts {
		h.resume()
		h.setHanging(false)
	}
	s.advance(stepTime)
}

// releaseAll force-releases the locks that the story has left, because their leases may last for
// hours. It returns "" once no node has a lock or a waiter, or is stopping.
func (s *story) releaseAll() (problem string) {
	for _, p := range s.w.processes() {
		inv := takeInventory(p)
		if len(inv.keys) > 0 || p.stopping {
			problem = fmt.Sprintf("%s has %d keys in use (stopping: %t)", p.host.name, len(inv.keys), p.stopping)
		}
		if !p.serving {
			continue
		}
		for _, key := range inv.keys {
			for _, held := range inv.held[key] {
				// A release that fails is tried again in the next round.
				p.call(func() { _, _ = p.node.ForceRelease(key, held.token) })
			}
		}
	}
	return problem
}
