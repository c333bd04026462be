package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication"
)

// The other classes repair their faults before the cluster must settle, so they cannot see a livelock that
// ends with its cause. In the class lasting, the cluster must get through two or three events while a
// condition stays. It settles after each, so a later event meets what an earlier one has left in the nodes.

// condition is a fault that stays.
type condition string

const (
	oneSlowDisk condition = "one slow disk"
	slowDisks   condition = "slow disks"
	slowLinks   condition = "slow links"
	nodeGone    condition = "a node is gone"
)

// change is an event that the cluster must get through.
type change string

const (
	firstStart    change = "first start"
	activeLeaves  change = "handoff"
	activeStops   change = "stop"
	activeCrashes change = "crash"
	activeReturns change = "return"
	allRestart    change = "restart of all"
)

// losesActive reports whether the active node ends without a handoff while its peers go on.
func (c change) losesActive() bool { return c == activeCrashes || c == activeReturns }

// endsActive reports whether the peers must go on without the active node.
func (c change) endsActive() bool { return c == activeStops || c.losesActive() }

// ordeal is the part of a plan that only the class lasting has.
type ordeal struct {
	condition condition
	changes   []change
	// node is the index of the host that has the slow disk, or is gone.
	node int
	// delay is the longest time of one sync, or of one round trip.
	delay time.Duration
}

// newLastingPlan keeps the clients of a seed's plan. Its nodes have the default failure timeout, so that its bounds
// are those that users get.
func newLastingPlan(seed uint64) plan {
	p, r := newPlan(seed), newRNG(seed^0x6c617374696e67)
	p.class, p.faults, p.witnessed = lasting, nil, true
	p.nodes, p.spares, p.clients = pick(r, 3, 3, 3, 5), 0, 2
	p.nodeDrift, p.clientDrift = false, false
	p.logTail, p.window, p.bandwidth = 0, maxWindow, 10e6
	p.socketRoom, p.diskLatency = 1<<20, 100*time.Microsecond
	p.smallJournal = pick[int64](r, 0, 0, 2000)

	p.options = replication.DefaultOptions()
	p.options.Access = allowAll
	p.options.Quorum, p.options.Sync = r.chance(0.5), r.chance(0.5)
	p.options.Journal = pick(r, replication.JournalOn, replication.JournalFsync)
	ft := p.options.FailureTimeout
	p.options.Heartbeat = pick(r, p.options.Heartbeat, ft/3, ft/3, ft/3) // Most steps of a run are heartbeats.
	p.thinkTime, p.shortLease, p.longLease, p.longWait = ft, ft, 8*ft, 4*ft

	o := &p.ordeal
	o.condition = pick(r, oneSlowDisk, slowDisks, slowDisks, slowLinks, nodeGone)
	o.changes = []change{pick(r, firstStart, activeLeaves, activeStops, activeCrashes, activeReturns, allRestart)}
	o.node = r.IntN(3)
	o.delay = ft * time.Duration(10+r.IntN(80)) / 100 // From nine tenths on, a sync may count as hanging.
	for range 1 + r.IntN(2) {
		o.changes = append(o.changes, pick(r, activeLeaves, activeStops, activeCrashes, activeReturns, allRestart))
	}

	switch o.condition {
	case slowLinks:
		o.delay /= 2 // A new link takes two round trips, and its dial has one failure timeout.
	case nodeGone:
		o.delay, o.node = 0, max(o.node, 1)
		// The first start of a quorum needs all nodes, and a majority must survive each event.
		p.options.Quorum = p.options.Quorum && o.changes[0] != firstStart
		if p.options.Quorum && slices.ContainsFunc(o.changes, change.endsActive) {
			p.nodes = 5
		}
	}
	return p
}

const (
	// takeoverSyncs is how many syncs in a row can precede a successor's first reply: nine for its journal,
	// three for its bound, two for another change of its manifest, and two for the reply. A quorum needs fewer.
	takeoverSyncs = 9 + 3 + 2 + 2
	// startSyncs is the same for a start. In a new quorum, the founder and then the others write up to two
	// journals of five syncs each, before an election and the first rounds.
	startSyncs = 4*5 + 8
	// slowDiskHoldOff is how long a node that has yielded to a faster disk gets no failback.
	slowDiskHoldOff = 10 * time.Minute
)

// longestOutage bounds the time between two grants. Besides the syncs or round trips, it allows for the
// detection of a failure and the pause between two requests, and for nodes that start late and wait for a peer.
// For a takeover with syncs of a second, it is the 20 seconds that a holder with the default lease survives.
func (p *plan) longestOutage(c change) time.Duration {
	o, ft := &p.ordeal, p.options.FailureTimeout
	if c == firstStart || c == allRestart {
		return 4*ft + startSyncs*o.delay
	}
	return 2*ft + takeoverSyncs*o.delay
}

// runLasting is the phase with faults of the class lasting.
func (w *world) runLasting() {
	o, ft := &w.plan.ordeal, w.plan.options.FailureTimeout
	if o.changes[0] != firstStart {
		w.settle("start")
		w.witness.visit()
		w.runFor(ft)
	}
	w.tracef("from now on: %+v", *o)
	w.beginCondition()

	for i, c := range o.changes {
		if i > 0 {
			w.regroup()
		}
		if c != firstStart {
			before := w.between(2*ft, 3*ft)
			w.witness.visitAround(before)
			w.runFor(before)
		}
		w.makeChange(c)
		w.checkProgress(c)
		if w.failure != nil {
			w.failure = fmt.Errorf("%w (%d nodes, %s, journal %s: %s, %s, %q)", w.failure, w.plan.nodes,
				w.plan.options.Replication(), w.plan.options.Journal, o.condition, o.delay, o.changes[:i+1])
			return
		}
	}
}

// regroup starts the node that the last event has ended, and waits until the standbys are in sync. The
// condition stays.
func (w *world) regroup() {
	o := &w.plan.ordeal
	expected := slices.Clone(w.hosts)
	if o.condition == nodeGone {
		expected = slices.Delete(expected, o.node, o.node+1)
	}
	for _, h := range expected {
		if h.proc == nil {
			h.powerOn()
			h.boot()
			w.checkProgress(activeReturns)
		}
	}

	if o.condition == oneSlowDisk && w.plan.options.Quorum {
		expected = slices.Delete(expected, o.node, o.node+1) // The others commit without it, so it may always lag.
	}
	w.until("slow-is-alive", w.plan.longestOutage(allRestart), func() string {
		active := w.active()
		if active == nil {
			return "no node is active"
		}
		synced := active.proc.node.Status().Synced
		for _, h := range expected {
			if h != active && !slices.Contains(synced, h.addr) {
				return h.name + " is not in sync"
			}
		}
		return ""
	})
}

func (w *world) beginCondition() {
	o := &w.plan.ordeal
	switch o.condition {
	case oneSlowDisk:
		w.hosts[o.node].disk.syncTime = o.delay
	case slowDisks:
		for _, h := range w.hosts {
			h.disk.syncTime = o.delay
		}
	case slowLinks:
		for from := range w.hosts {
			for to := range w.hosts {
				w.net.extraDelay[from][to] = o.delay / 4 // Each way takes up to twice as long.
			}
		}
	case nodeGone:
		w.stopAndWait(w.hosts[o.node])
		w.hosts[o.node].poweredOff = true
	}
}

func (w *world) makeChange(c change) {
	if c == firstStart {
		return
	}

	// A failback can come at any time, because its delay begins anew whenever a slow standby lags.
	w.until("slow-is-alive", w.plan.longestOutage(activeLeaves), func() string {
		if w.active() == nil {
			return "no node is active"
		}
		return ""
	})
	if w.failure != nil {
		return
	}

	active := w.active()
	w.tracef("event: %s", c)
	switch c {
	case activeLeaves:
		active.requestHandoff("", 0)
	case activeStops:
		active.stop(nil)
	case activeCrashes:
		active.crash(w.chance(0.5))
	case activeReturns:
		active.crash(false)
		w.runFor(w.plan.options.FailureTimeout)
		active.boot()
	case allRestart:
		if w.chance(0.5) {
			w.stopAndWait(w.hosts...)
		} else {
			w.crashAll(false)
		}
		for _, h := range w.hosts {
			w.restart(h, w.between(0, w.plan.options.FailureTimeout))
		}
	}
}

// checkProgress runs the cluster until its roles have come to rest. Meanwhile it asks for a new key once a
// second, and checks that the grants keep coming.
func (w *world) checkProgress(c change) {
	options, outage := &w.plan.options, w.plan.longestOutage(c)
	lastGrant, lastMove := w.now, w.now
	takeovers, handoffs := 0, 0
	var successor *host
	yielded := false

	defer func() { w.onLog = nil }()
	w.onLog = func(h *host, event string) {
		switch event {
		case "became-active":
			// A node that has yielded at an earlier event still takes over in a failover, and hands the role on.
			handsOn := successor == w.hosts[w.plan.ordeal.node] && w.noFailbackUntil > w.now
			if successor != nil && h.index >= successor.index && !handsOn {
				w.fail("slow-is-alive", "%s takes over after %s, which is no failback", h.name, successor.name)
			}
			successor = h
			takeovers++
			lastMove = w.now
		case "handoff-started":
			if !h.proc.stopping { // A stopping node may try until its time is up.
				handoffs++
			}
			lastMove = w.now
		case "disk-slow":
			if o := &w.plan.ordeal; o.condition != oneSlowDisk || h.index != o.node || yielded {
				w.fail("slow-is-alive", "%s yields although no disk is faster, or for the second time", h.name)
			}
			successor, yielded = nil, true
		case "disk-stalled":
			w.fail("slow-is-alive", "%s reports that its disk hangs, although every call returns in time", h.name)
		}
	}

	// A failback may follow once a standby is in sync, after a delay that each of its crashes has doubled.
	crashes := 1
	for _, h := range w.hosts {
		crashes = max(crashes, h.crashes)
	}
	rest := options.FailbackDelay<<crashes + options.FailureTimeout + takeoverSyncs*w.plan.ordeal.delay
	for asked := 0; w.failure == nil && lastGrant < lastMove+rest; asked++ {
		if h := w.active(); h != nil {
			request := wire.Request{Op: wire.OpAcquire, Lease: time.Second, Wait: wire.Try, Key: fmt.Append(nil, "jobs/progress/", asked)}
			w.witness.ask(h, request, func(r *wire.Reply) {
				if r.Kind == wire.KindGranted && w.now-lastGrant <= outage {
					lastGrant = w.now
				}
			})
		}
		w.runFor(time.Second)

		switch {
		case w.now-lastGrant > outage:
			w.traceNodes()
			w.fail("slow-is-alive", "no grant for more than %s", outage)
		case handoffs > takeovers+2: // One may be under way, and one may have failed.
			w.fail("slow-is-alive", "%d attempts to hand off have led to %d takeovers", handoffs, takeovers)
		}
	}
}
