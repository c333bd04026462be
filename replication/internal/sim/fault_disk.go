package sim

import (
	"maps"
	"slices"
	"time"

	"github.com/caddylock/caddylock/replication"
)

// diskRNG returns a generator for a disk's fault, so that the run's own draws stay as they are.
func (w *world) diskRNG() rng { return newRNG(w.plan.seed ^ uint64(w.now)) }

// longestHang leaves a node the time to notice it, and to hand off.
const longestHang = 7 * time.Second

// addDiskFaults lets disks hang and fill. Half of these faults begin just before another one.
func (p *plan) addDiskFaults(r rng) {
	for range r.IntN(4) {
		f := fault{
			kind: pick(r, faultHang, faultFill), node: pick(r, activeNode, r.IntN(p.nodes)),
			at: r.between(0, p.length), duration: r.between(5*time.Millisecond, longestHang),
		}
		if len(p.faults) > 0 && r.chance(0.5) {
			f.at = max(0, pick(r, p.faults...).at-r.between(0, f.duration))
		}
		p.faults = append(p.faults, f)
	}
}

func (w *world) injectDiskFault(f *fault, h *host) {
	set := h.setHanging
	if f.kind == faultFill {
		set = h.disk.setFull
	}

	set(true)
	w.after(f.duration, func() { set(false) })
	w.diskFailed = true
	w.updateGenerationLost()
}

// setHanging freezes or thaws the host's disk.
func (h *host) setHanging(hangs bool) {
	if h.disk.hangs == hangs {
		return
	}

	h.w.tracef("the disk of %s hangs: %t", h.name, hangs)
	h.disk.hangs, h.disk.hangsSince = hangs, h.w.now
	if h.proc != nil {
		h.proc.wakeBlocked()
	}
}

// damageFile spoils any file of a host without a process. It reports whether there was one.
func (h *host) damageFile() bool {
	r, files := h.w.diskRNG(), h.disk.journal.Files()
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(files)), func(name string) bool { return len(files[name]) == 0 })
	if len(names) == 0 {
		return false
	}
	name := pick(r, names...)
	file := files[name]
	at, kind := r.IntN(min(len(file), 1<<r.IntN(14))), pick(r, "flipped", "cut short", "zeroed", "deleted")
	switch kind {
	case "flipped":
		file[at] ^= 1 << r.IntN(8)
	case "cut short":
		file = file[:at]
	case "zeroed":
		clear(file[at:])
	}
	// A deleted note is no damage, and a broken disk keeps the file.
	if h.disk.journal.Put(name, file); kind == "deleted" && (name == "snapshot" || name == "segment-0" || name == "segment-1") {
		_ = h.disk.journal.Remove(name)
	}
	h.w.tracef("%s of %s is %s at %d", name, h.name, kind, at)
	h.w.count(sometimesDiskDamaged)
	return true
}

// loseStorageWrites takes back the last writes to a lone node's storage, which need not sync them.
// The journal must do without them.
func (h *host) loseStorageWrites() {
	s := h.disk
	if len(h.w.hosts) == 1 && h.options.Journal != replication.JournalOff && !s.lossy && len(s.earlier) > 0 {
		s.values.SetFiles(pick(h.w.diskRNG(), append(s.earlier, s.values.Files())...))
	}
	s.earlier = nil
}

// acceptLossSoon does what an operator does about a node that waits in doubt after a real fault. Other
// doubts stay, so that checkMemory sees whether they end by themselves.
func (w *world) acceptLossSoon(p *process) {
	p.host.disk.reportedLoss = true
	w.count(sometimesInDoubt)
	if len(w.plan.faults) == 0 {
		return // A script plays the operator.
	}
	w.after(w.diskRNG().between(time.Millisecond, 3*w.plan.options.FailureTimeout), func() {
		p.host.do(p.task(func() {
			doubt := p.node.Status().Doubt
			if doubt == nil || !w.mayHaveLostLocks() || !doubt.Waits() && w.quorum == nil {
				return
			}
			w.restartModel.crashed = nil
			_, _ = p.node.Recover(replication.RecoveryRequest{}) // A standby refuses, and a starting node needs two.
			if p.node.Status().Doubt == nil {
				w.noteLossReported(doubt, p.host)
			} else {
				w.acceptLossSoon(p)
			}
		}))
	})
}
