package sim

import (
	"fmt"
	"slices"
	"time"
)

// checkConservation ends a run in which no lock is held any more. It closes the clients'
// connections and checks that every node is as idle as after its start. Then it stops the nodes,
// which runs checkStopped.
func (w *world) checkConservation() {
	if w.failure != nil {
		return
	}
	w.tracef("all connections are closed")
	running := w.processes()
	w.until("conservation", time.Second+2*w.plan.options.FailureTimeout, func() string {
		w.closeSockets()
		for _, p := range running {
			if leak := p.idleLeak(); leak != "" {
				return p.host.name + ": " + leak
			}
		}
		return ""
	})
	if w.failure != nil {
		return
	}
	// Standbys stop first, so that the active node has no successor to wait for.
	for _, active := range []bool{false, true} {
		for _, p := range running {
			if p.serving == active {
				p.host.member = false // A restart that is still scheduled must not start it again.
				p.host.stop(nil)
			}
		}
	}
	w.until("conservation", 2*shutdownTimeout, func() string {
		if left := w.processes(); len(left) > 0 {
			return left[0].host.name + " has not stopped"
		}
		return ""
	})
}

// processes returns the running nodes.
func (w *world) processes() (running []*process) {
	for _, h := range w.hosts {
		if h.proc != nil {
			running = append(running, h.proc)
		}
	}
	return running
}

// closeSockets ends every client connection at its node. That includes the connections of clients
// that exited silently, which TCP keepalive would end.
func (w *world) closeSockets() {
	for _, p := range w.processes() {
		for _, s := range p.sockets {
			s.finish()
		}
	}
}

// idleLeak describes a resource that a node without clients and locks still has, or returns "".
func (p *process) idleLeak() string {
	if err := p.node.CheckIdle(); err != nil {
		return err.Error()
	}
	if stats := p.node.Stats(); stats.Held != 0 || stats.Waiting != 0 {
		return fmt.Sprintf("%d locks and %d waiters are left", stats.Held, stats.Waiting)
	}
	if p.goroutines != 0 {
		return fmt.Sprintf("%d goroutines are left", p.goroutines)
	}
	return p.linkLeak()
}

// linkLeak compares the links that the node knows with the links that are open.
func (p *process) linkLeak() string {
	for _, peer := range p.node.Status().Peers {
		s := p.transport.slot(peer.Address)
		if open := s != nil && s.end != nil; open != peer.Linked {
			return fmt.Sprintf("the link with %s: open is %t, known to the node is %t", peer.Address, open, peer.Linked)
		}
	}
	return ""
}

// checkStopped checks that a planned stop has left nothing behind. It must run before the machine
// discards the timers and links of the process.
func (p *process) checkStopped() {
	h := p.host
	if err := p.node.CheckIdle(); err != nil {
		h.w.fail("conservation", "%s after its stop: %v", h.name, err)
	}
	if slices.ContainsFunc(h.timers, func(t *timer) bool { return t.ofNode }) {
		h.w.fail("conservation", "%s has a timer running after its stop", h.name)
	}
	if p.transport != nil && !p.transport.closed {
		h.w.fail("conservation", "%s has not closed its links at its stop", h.name)
	}
}
