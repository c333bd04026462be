package sim

import (
	"syscall"
	"time"

	"github.com/caddylock/caddylock/replication/config"
	"github.com/caddylock/caddylock/test/memdisk"
)

// injectQuorumFault reports whether it has dealt with the fault. The other kinds are the same in all runs.
func (w *world) injectQuorumFault(f *fault, h *host) (done bool) {
	q := w.quorum
	if !w.allIdentitiesStored() {
		q.spareDisks = 0 // A node that has not stored its identity restarts as if it had lost its disk.
	}
	switch {
	case f.kind == faultPowerLoss && f.variant&16 != 0:
		h.tear = &tear{operations: f.variant >> 5 % 6, duration: f.duration}
	case f.kind == faultPowerLoss && f.variant&0xe0 == 0:
		w.count(sometimesAllLostPower)
		for _, one := range w.hosts {
			w.cutPower(one, w.between(0, f.duration))
		}
	case f.kind == faultPowerLoss, f.kind == faultCrash:
		h.crash(f.kind == faultPowerLoss)
		w.maybeLoseDisk(f, h)
		w.after(f.duration, h.powerOn)
		w.restart(h, f.duration)
	case f.kind == faultDisk && f.variant&1 != 0:
		h.disk.journal.FailWrites(syscall.ENOSPC)
		w.after(f.duration, func() { h.disk.setBroken(false) })
	case f.kind == faultDisk && f.variant&6 == 0 && q.spareDisks > 0:
		if h.damageSnapshot(f.variant) {
			q.spareDisks, q.wholeChecks, h.damaged = q.spareDisks-1, 0, true
			w.after(f.duration, h.restartIfDamaged)
		}
	case f.kind == faultStall:
		h.diskBusyUntil = max(h.diskBusyUntil, w.now+f.duration)
	case f.kind == faultJoin, f.kind == faultLeave:
		if q.spareDisks < (len(w.peers)-1)/2 || len(q.tables) == 0 || f.kind == faultLeave && len(w.peers) == config.MinQuorumPeers {
			return true
		}
		q.spareDisks, q.wholeChecks = 0, 0
		return false
	case f.kind == faultTrap && f.trap.target <= targetTransfer:
		h.requestHandoff("", 0) // The trap waits for an election.
		return false
	default:
		return false
	}
	return true
}

// allIdentitiesStored reports whether as many nodes as are listed have synced a log of the latest cluster.
func (w *world) allIdentitiesStored() bool {
	q, stored := w.quorum, 0
	for id := range q.stored {
		if len(q.elections) > 0 && id[0] == q.elections[len(q.elections)-1].cluster {
			stored++
		}
	}
	return stored >= min(len(w.peers), w.plan.nodes)
}

// maybeLoseDisk wipes or damages the disk of a crashed host, unless that could cost the majority.
// It never restores a backup, because no consensus survives a voter that forgets only a part.
func (w *world) maybeLoseDisk(f *fault, h *host) {
	q := w.quorum
	if f.variant%4 > 1 || q.spareDisks == 0 {
		return
	}
	q.spareDisks, q.wholeChecks = q.spareDisks-1, 0
	if f.variant%4 == 0 || !h.damageFile() {
		w.tracef("%s loses its disk", h.name)
		w.count(sometimesDiskLost)
		h.disk.wipe()
	}
}

// damageSnapshot flips a bit in the journal's snapshot, and reports whether there is one.
func (h *host) damageSnapshot(at int) bool {
	snapshot := h.disk.journal.Files()["snapshot"]
	if len(snapshot) == 0 {
		return false
	}
	h.w.tracef("%s has a damaged disk", h.name)
	h.w.count(sometimesDiskDamaged)
	snapshot[at%len(snapshot)] ^= 0x40
	h.disk.journal.Put("snapshot", snapshot)
	return true
}

// restartIfDamaged does what a node that cannot read its snapshot asks of the operator.
func (h *host) restartIfDamaged() {
	if h.damaged {
		h.damaged, h.w.quorum.wholeChecks = false, 0
		h.crash(false)
		h.w.restart(h, 0)
	}
}

// cutPower leaves a host without power for d.
func (w *world) cutPower(h *host, d time.Duration) {
	h.crash(true)
	w.after(d, h.powerOn)
	w.restart(h, d)
}

// tear is a power loss that waits for the middle of the host's disk work.
type tear struct {
	// operations is how many syncs and renames succeed before it.
	operations int
	duration   time.Duration
}

// toDisk runs a node's disk work after the disk's latency.
func (p *process) toDisk(work func()) {
	p.goroutines, p.diskJobs = p.goroutines+1, p.diskJobs+1
	p.awaitDisk(work)
}

func (p *process) awaitDisk(work func()) {
	h, w := p.host, p.host.w
	w.after(w.between(w.plan.diskLatency/4, w.plan.diskLatency), func() {
		if h.diskBusyUntil > w.now && !w.healed {
			w.after(10*time.Millisecond, func() { p.awaitDisk(work) })
			return
		}
		h.do(p.task(func() {
			p.goroutines, p.diskJobs = p.goroutines-1, p.diskJobs-1
			if h.tear == nil || w.healed || h.disk.hangs || len(p.blocked) > 0 {
				work()
			} else {
				p.workUntilTorn(work)
			}
		}))
	})
}

// workUntilTorn lets the step run to its end, but drops all its effects after the power loss.
func (p *process) workUntilTorn(work func()) {
	h, t, dir := p.host, p.host.tear, p.host.disk.journal
	var torn *memdisk.Dir
	h.onAccess = func(op, _ string) {
		if op != "sync" && op != "rename" {
			return
		}
		if t.operations--; t.operations == -1 {
			torn, p.muted = dir.Fork(), true
		}
	}
	work()
	h.onAccess = nil
	if torn != nil {
		h.w.count(sometimesWriteTorn)
		h.tear, h.disk.journal = nil, torn
		h.disk.setBroken(h.disk.broken)
		h.w.cutPower(h, t.duration)
	}
}

// reloadChecked reloads a node if it accepts the configuration, and otherwise tries again later. As in Caddy,
// reloads do not overlap, so one that waits for a disk cannot undo a later one.
func (p *process) reloadChecked() {
	p.await(func() bool { return !p.reloading })
	p.reloading = true
	defer func() { p.reloading = false }()

	h := p.host
	settings := h.settings(p.log)
	if err := p.node.CheckReload(settings); err != nil {
		h.w.tracef("%s refuses a reload: %v", h.name, err)
		h.w.count(sometimesReloadRefused)
		h.newTimer(h.options.FailureTimeout, h.reconfigure)
		return
	}
	p.node.Reconfigure(settings)
}

// failStart ends a process whose journal is unusable, and starts it again as a supervisor would.
func (p *process) failStart(err error) {
	h := p.host
	h.w.tracef("%s cannot start: %v", h.name, err)
	h.w.count(sometimesStartRefused)
	p.end()
	h.w.restart(h, h.options.FailureTimeout/2)
}
