package sim

import "time"

// accessDisk runs before each access to the host's journal, and before each write to its storage.
func (h *host) accessDisk(op, name string) {
	p := h.proc
	if p == nil {
		return
	}

	if h.onAccess != nil {
		h.onAccess(op, name)
	}
	p.checkEngineUnlocked(op, name)
	p.await(func() bool { return !h.disk.hangs || p.dead || h.w.failure != nil })
	if h.disk.syncTime > 0 && !p.skipsSyncTime && h.disk.syncs(op, name) {
		h.w.tracef("%s waits for its disk: %s %s", h.name, op, name)
		p.sleep(h.w.between(h.disk.syncTime*9/10, h.disk.syncTime))
	}
}

// awaitLock implements env.Runtime.Await.
func (p *process) awaitLock(tryLock func() bool) {
	p.checkEngineUnlocked("lock", "a mutex that is held over disk accesses")
	if p.host.disk.syncTime > 0 && !p.skipsSyncTime && len(p.blocked) > 0 {
		p.letOthersPass() // Go does not let a goroutine take a mutex again and again while others starve.
	}
	p.await(tryLock)
}

// checkEngineUnlocked checks a step that would block if the disk hung. Only one step runs at a time, so it
// is the one that holds any engine's mutex.
func (p *process) checkEngineUnlocked(op, name string) {
	if !p.dead && p.node.EngineLocked() {
		p.host.w.fail("responsive", "%s holds its engine's mutex while it waits for the disk: %s %s", p.host.name, op, name)
	}
}

// noticeTime is how long a node may need, beyond the failure timeout, to notice that its disk hangs. It
// looks once a second, by a clock that may be slow.
const noticeTime = 2500 * time.Millisecond

// checkHangNoticed checks that a node does not claim to be ready while a client waits for its disk.
func (w *world) checkHangNoticed(p *process) {
	h := p.host
	if !h.disk.hangs {
		return
	}

	for _, s := range p.sockets {
		waited := w.now - max(s.handlingSince, h.runningSince, h.disk.hangsSince)
		if s.handled == s.arrived || h.paused || waited < h.options.FailureTimeout+noticeTime {
			continue
		}

		// Only the witness has long leases. A node that reports a slow flush may delay those for ten timeouts.
		_, awaitsFlush := s.client.(*question)
		if awaitsFlush && p.node.Status().Journal.Slow && waited < 10*h.options.FailureTimeout+noticeTime {
			continue
		}

		w.count(sometimesHangNoticed)
		if p.node.Parts().State.Ready() || !p.node.Status().Journal.Stalled {
			w.fail("responsive", "%s is ready or reports a healthy disk, although a client has waited %s for that disk", h.name, waited)
		}
	}
}
