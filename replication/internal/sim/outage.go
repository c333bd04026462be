package sim

import (
	"fmt"
	"time"

	"github.com/caddylock/caddylock/replication"
)

// outage is a fault that must cost no lock and leave no doubt, if it hits a settled cluster.
type outage struct {
	name string
	// covered reports whether the plan's mode promises that.
	covered bool
	play    func()
}

// lateStart is how much later than its peers a node may start, or reach them.
const lateStart = 4 * time.Second

func (w *world) outages() []outage {
	o, cluster := &w.plan.options, len(w.hosts) > 1
	journals := o.Journal != replication.JournalOff
	return []outage{
		{"all nodes stop", true, func() { w.stopAndWait(w.hosts...) }},
		{"all nodes are killed", journals, func() { w.crashAll(false) }},
		{"all nodes lose power", o.Journal == replication.JournalFsync, func() { w.crashAll(true) }},
		{"the active node crashes", cluster && o.Sync, func() { w.hosts[0].crash(w.chance(0.5)) }},
		{"a standby restarts and reaches its peers late", cluster, w.restartStandbyCutOff},
		{"a disk hangs", true, w.hangOneDisk},
		{"all nodes stop on full disks", journals, w.stopOnFullDisks},
		{"all nodes start on full disks", journals, w.startOnFullDisks},
	}
}

// runOutages is the phase with faults of the class outages.
func (w *world) runOutages() {
	for left := 3; left > 0 && w.failure == nil; {
		next := pick(w.rand, w.outages()...)
		if !next.covered {
			continue
		}
		left--

		calm := w.between(w.plan.options.FailureTimeout/2, 2*w.plan.options.FailureTimeout)
		w.witness.visit()
		w.witness.visitAround(calm)
		w.runFor(calm)
		w.settle("before an outage")

		w.tracef("outage: %s", next.name)
		next.play()
		w.startAll()
		w.settle("after the outage")
		w.checkMemory()
		if w.failure != nil {
			w.failure = fmt.Errorf("%w (%s, %d in all)", w.failure, next.name, len(w.hosts))
		}
	}
}

// startAll starts the stopped nodes in any order.
func (w *world) startAll() {
	spread := w.rand.between(0, lateStart)
	for _, h := range w.hosts {
		w.after(w.between(0, spread), func() {
			h.powerOn()
			h.boot()
		})
	}
	w.runFor(spread)
}

func (w *world) crashAll(powerLoss bool) {
	for _, h := range w.hosts {
		h.crash(powerLoss)
	}
}

func (w *world) restartStandbyCutOff() {
	h := pick(w.rand, w.hosts[1:]...)
	if w.chance(0.5) {
		w.stopAndWait(h)
	} else {
		h.crash(false)
	}

	late := w.between(0, lateStart)
	w.injectNetworkFault(&fault{kind: faultIsolatePeers, duration: late, variant: 1}, h, nil)
	h.boot()
	w.runFor(late)
}

func (w *world) hangOneDisk() {
	h := pick(w.rand, w.hosts[0], pick(w.rand, w.hosts...))
	h.setHanging(true)
	w.runFor(w.between(0, longestHang))
	h.setHanging(false)
	w.runFor(w.plan.options.FailureTimeout)
}

func (w *world) fillDisks(full bool) {
	for _, h := range w.hosts {
		h.disk.setFull(full)
	}
}

func (w *world) stopOnFullDisks() {
	w.fillDisks(true)
	w.runFor(w.between(0, 4*w.plan.options.FailureTimeout))
	w.stopAndWait(w.hosts...)
	w.fillDisks(false)
}

func (w *world) startOnFullDisks() {
	w.crashAll(false)
	w.fillDisks(true)
	w.startAll()
	w.stopOnFullDisks()
}
