package sim

import (
	"slices"
	"time"
)

func (w *world) injectProcessFault(f *fault, h, other *host) {
	switch f.kind {
	case faultCrash, faultPowerLoss:
		w.crash(f, h)
	case faultStop:
		if w.plan.class == planned && !w.allLinked() || w.plan.class == restarts && w.unsettled() != "" {
			return
		}
		h.stop(func() { w.restart(h, f.duration) })
	case faultStopAll:
		w.stopAll(f)
	case faultHandoff:
		to, keep := "", time.Duration(0)
		if f.variant&1 != 0 {
			to = other.addr
		}
		if f.variant&2 != 0 {
			keep = f.duration
			w.noFailbackUntil = max(w.noFailbackUntil, w.now+2*keep)
		}
		h.requestHandoff(to, keep)
		if f.variant&12 == 0 {
			// A second operator requests a handoff at about the same time.
			w.after(w.between(0, 2*w.net.latency), func() { h.requestHandoff("", 0) })
		}
	case faultReload:
		w.reload(f, h)
	case faultOrder, faultJoin, faultLeave:
		w.changePeers(f, h)
	case faultDisk:
		h.disk.setBroken(true)
		w.diskFailed = true
		w.updateGenerationLost()
		w.after(f.duration, func() { h.disk.setBroken(false) })
	}
}

// allLinked reports whether every member is running and linked to all the others. Lossless plans
// stop nodes only then, because saved locks are safe only if the node that saved them starts first.
func (w *world) allLinked() bool {
	for _, h := range w.hosts {
		if h.member && (h.proc == nil || h.proc.stopping || len(h.proc.node.Status().Linked) < len(w.peers)-1) {
			return false
		}
	}
	return true
}

// stopAll restarts the whole cluster. In a lossless plan, the node that saved the locks starts
// first.
func (w *world) stopAll(f *fault) {
	if w.plan.class == restarts {
		w.restartAll(f)
		return
	}
	if w.plan.class != planned {
		for _, h := range w.hosts {
			h.stop(func() { w.restart(h, f.duration+w.between(0, 300*time.Millisecond)) })
		}
		return
	}
	if !w.allLinked() {
		return
	}
	running := len(w.peers)
	for _, h := range w.hosts {
		if h.proc == nil {
			continue
		}
		h.stop(func() {
			if running--; running > 0 {
				return
			}
			// If heal has restarted some nodes meanwhile, they received the locks in a handoff and
			// no node had to save them.
			if w.lastSaver != nil {
				w.restart(w.lastSaver.host, f.duration)
			}
			w.after(f.duration, w.bootOthers)
		})
	}
}

// restartAll stops all nodes in quick succession and starts them in random order. It does nothing
// unless the cluster has settled.
func (w *world) restartAll(f *fault) {
	if w.unsettled() != "" {
		return
	}
	running, spread := len(w.peers), w.between(0, w.plan.options.FailureTimeout)
	for _, h := range w.hosts {
		w.after(w.between(0, spread), func() {
			if w.healed {
				return
			}
			h.stop(func() {
				running--
				switch {
				case w.healed:
					w.restart(h, 0)
				case running == 0:
					for _, one := range w.hosts {
						w.restart(one, w.between(0, f.duration))
					}
				}
			})
		})
	}
}

// bootOthers starts the remaining members once a node is active.
func (w *world) bootOthers() {
	if w.active() == nil {
		w.after(20*time.Millisecond, w.bootOthers)
		return
	}
	for _, h := range w.hosts {
		if h.member {
			h.boot()
		}
	}
}

// crash kills a node and schedules its restart. Its disk may be damaged, wiped or restored from a backup.
func (w *world) crash(f *fault, h *host) {
	h.crash(f.kind == faultPowerLoss)
	switch {
	case w.plan.class == oneCrash:
	case f.variant%4 == 1:
		h.disk.wipe()
		w.diskFailed = true
	case f.variant%4 == 2:
		h.disk.restoreBackup()
		w.diskFailed = true
	case f.variant%4 == 3 && f.variant&16 != 0 && h.damageFile():
		h.disk.lossy, w.diskFailed = true, true
	}
	w.updateGenerationLost()
	if f.variant%8 >= 4 {
		h.disk.takeBackup()
	}
	w.after(f.duration, h.powerOn)
	w.restart(h, f.duration)
}

// crashSuccessor injects the plan's crash as soon as the successor of a handoff has answered a grant.
func (w *world) crashSuccessor(p *process) {
	crash := w.plan.afterHandoff
	w.plan.afterHandoff = nil
	w.witness.acquire(p, func() {
		if !w.healed {
			w.crash(crash, p.host)
		}
	})
}

// restart boots a host after d, unless it has left the cluster by then.
func (w *world) restart(h *host, d time.Duration) {
	if w.healed {
		d = min(d, 50*time.Millisecond)
	}
	w.after(d, func() {
		if !h.member {
			return
		}
		if first := w.hostAt(w.peers[0]); first == h && h.proc == nil && w.active() != nil {
			w.count(sometimesFirstReturns)
		}
		h.boot()
	})
}

// reload changes the options of one node or of all nodes.
func (w *world) reload(f *fault, h *host) {
	for _, one := range w.hosts {
		if f.variant&1 == 0 && one != h {
			continue
		}
		if f.variant&2 != 0 && w.plan.class == wild {
			one.options.Sync = !one.options.Sync
		}
		if f.variant&4 != 0 {
			one.options.FailbackDelay = time.Duration(f.variant%8) * w.plan.options.FailureTimeout / 4
			if one.options.Access = allowAll; f.variant&8 != 0 {
				one.options.Access = nil
			}
		}
		if f.variant&8 != 0 {
			one.options.ReconnectGrace = max(w.plan.options.FailureTimeout, time.Duration(f.variant%5)*time.Second)
		}
		one.reconfigure()
	}
}

// changePeers edits the peers list and rolls it out one node at a time.
func (w *world) changePeers(f *fault, h *host) {
	list := slices.Clone(w.peers)
	if len(list) == 1 {
		return
	}
	switch f.kind {
	case faultOrder:
		w.rand.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	case faultJoin:
		for _, spare := range w.hosts {
			if !spare.member {
				spare.member = true
				list = slices.Insert(list, f.variant%(len(list)+1), spare.addr)
				break
			}
		}
	case faultLeave:
		if len(list) > 2 && h.member {
			list = slices.DeleteFunc(list, func(addr string) bool { return addr == h.addr })
			h.member = false
			w.memberLeft = true
			w.noteGone(h)
		}
	}
	if slices.Equal(list, w.peers) {
		return
	}
	w.peers = list
	w.tracef("the peers list becomes %v", list)
	for i, one := range w.hosts {
		w.after(time.Duration(i)*w.between(0, f.duration), func() {
			if !one.member {
				// The node may rejoin the list before it has finished stopping.
				one.stop(func() { w.restart(one, 0) })
				return
			}
			one.peers = w.peers
			if one.proc == nil {
				one.boot()
			} else {
				one.reconfigure()
			}
		})
	}
}

func (w *world) injectClockFault(f *fault, h *host) {
	switch f.kind {
	case faultPause, faultSuspend:
		p := h.proc
		if p == nil || h.paused || h.poweredOff {
			return
		}
		p.wasFlushing = p.goroutines > p.diskJobs
		if f.kind == faultSuspend {
			h.w.checkBeforeClockFault()
		}
		h.pause(f.kind == faultSuspend)
		w.after(f.duration, func() {
			if h.proc == p {
				h.resume()
			}
		})
	case faultWallStep:
		h.w.checkBeforeClockFault()
		h.wallOffset += time.Duration(f.variant%7200-3600) * time.Second
	}
}
