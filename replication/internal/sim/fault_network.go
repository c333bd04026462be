package sim

import "time"

func (w *world) injectNetworkFault(f *fault, h, other *host) {
	switch f.kind {
	case faultPartitionOneWay:
		w.partition(f.duration, &h.machine, &other.machine, false)
	case faultPartitionPair:
		w.partition(f.duration, &h.machine, &other.machine, true)
	case faultIsolatePeers, faultIsolate:
		for _, one := range w.hosts {
			if one != h {
				w.partition(f.duration, &h.machine, &one.machine, f.variant&3 != 0)
			}
		}
		if f.kind == faultIsolate {
			w.partitionClients(f, h)
		}
	case faultSplit:
		w.split(f)
	case faultPartitionClients:
		w.partitionClients(f, h)
	case faultBreakLink:
		if e := w.linkOf(h, other); e != nil {
			e.reset()
		}
	case faultBreakClients:
		if p := h.proc; p != nil {
			for _, s := range p.sockets {
				s.reset()
			}
		}
	case faultSlow:
		d := time.Duration(1+f.variant%200) * time.Millisecond
		w.net.extraDelay[h.index][other.index] += d
		w.after(f.duration, func() { w.net.extraDelay[h.index][other.index] = 0 })
	case faultStall:
		w.net.stalled[h.index]++
		healed := w.healed
		w.after(f.duration, func() {
			if w.healed == healed { // Otherwise heal has reset the counter.
				w.net.stalled[h.index]--
			}
		})
	case faultTrap:
		if f.trap.target <= targetTakeOver {
			// The trap waits for a handoff message, so start a handoff.
			h.requestHandoff("", 0)
		}
		w.traps = append(w.traps, f.trap)
	}
}

// partition blocks packets from a to b for d. If both is set, it also blocks the reverse direction.
func (w *world) partition(d time.Duration, a, b *machine, both bool) {
	w.setBlocked(a, b, true)
	if both {
		w.setBlocked(b, a, true)
	}
	healed := w.healed
	w.after(d, func() {
		if w.healed != healed {
			return // heal has already removed the partition.
		}
		w.setBlocked(a, b, false)
		if both {
			w.setBlocked(b, a, false)
		}
	})
}

func (w *world) partitionClients(f *fault, h *host) {
	for i, c := range w.clients {
		if f.variant>>4&1 == 0 || f.variant>>(5+i)&1 == 0 {
			w.partition(f.duration, &h.machine, &c.machine, true)
		}
	}
}

// split partitions nodes and clients into two random groups.
func (w *world) split(f *fault) {
	var all []*machine
	for _, h := range w.hosts {
		all = append(all, &h.machine)
	}
	for _, c := range w.clients {
		all = append(all, &c.machine)
	}
	for i, a := range all {
		for j, b := range all[:i] {
			if f.variant>>i&1 != f.variant>>j&1 {
				w.partition(f.duration, a, b, true)
			}
		}
	}
}

// linkOf returns a's end of its link with b, or nil.
func (w *world) linkOf(a, b *host) *linkEnd {
	if a.proc == nil || a.proc.transport == nil {
		return nil
	}
	if s := a.proc.transport.slot(b.addr); s != nil && s.end != nil {
		return s.end
	}
	return nil
}

// resetStale resets, after a random delay, the connections to a host that had lost power.
func (w *world) resetStale(h *host) {
	for _, one := range w.hosts {
		if e := w.linkOf(one, h); e != nil {
			w.after(w.between(0, w.plan.options.FailureTimeout), func() {
				one.do(task{run: func() { e.end(errReset, false) }})
			})
		}
	}
	for _, c := range w.clients {
		if s := c.sock; s != nil && s.host == h {
			w.after(w.between(0, w.plan.options.FailureTimeout), func() {
				c.do(task{run: func() { c.disconnected(s) }})
			})
		}
	}
}
