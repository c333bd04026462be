package sim

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// faultKind is a type of fault. inject relies on the order: process, clock, network, then disk faults.
type faultKind uint8

const (
	faultCrash faultKind = iota
	faultPowerLoss
	faultStop
	faultStopAll
	faultHandoff
	faultReload
	faultOrder
	faultJoin
	faultLeave
	faultDisk
	faultPause
	faultSuspend
	faultWallStep
	faultPartitionOneWay
	faultPartitionPair
	faultIsolatePeers
	faultIsolate
	faultSplit
	faultPartitionClients
	faultBreakLink
	faultBreakClients
	faultSlow
	faultStall
	faultTrap
	faultHang
	faultFill
	numFaultKinds
)

var kindNames = [numFaultKinds]string{
	"crash", "power loss", "planned stop", "planned stop of all", "operator's handoff", "reload", "order changed",
	"node joins", "node leaves", "storage broken", "pause", "suspend", "wall clock step",
	"one-way partition", "pair partitioned", "node isolated from peers", "node isolated from all",
	"network split", "node isolated from clients", "link broken", "connections broken",
	"slow link", "standby acknowledges nothing", "trap", "disk hangs", "disk full",
}

// fault is a scheduled failure or operator action.
type fault struct {
	at   time.Duration
	kind faultKind
	// node is the index of the affected host, or activeNode. other is a second host, for kinds that
	// need one.
	node, other int
	// duration is the time until the fault is repaired.
	duration time.Duration
	// variant holds random bits, which each kind uses to choose its details.
	variant int
	trap    trap
}

const activeNode = -1

func (f *fault) String() string {
	node := "the active node"
	if f.node != activeNode {
		node = fmt.Sprintf("node %d", f.node)
	}
	text := fmt.Sprintf("%8.3fs %s: %s, other %d, for %s, variant %d",
		f.at.Seconds(), kindNames[f.kind], node, f.other, f.duration, f.variant)
	if f.kind == faultTrap {
		text += fmt.Sprintf(", %+v", f.trap)
	}
	return text
}

// kindsOf returns the kinds of fault that a class allows. A repeated kind is more likely.
func kindsOf(c class) []faultKind {
	switch c {
	case planned:
		return []faultKind{faultStop, faultStopAll, faultHandoff, faultHandoff, faultReload, faultBreakClients}
	case restarts:
		return []faultKind{faultStop, faultStopAll, faultHandoff, faultReload, faultBreakClients}
	case oneCrash:
		return nil
	case crashes:
		return []faultKind{
			faultCrash, faultTrap, faultTrap, faultPowerLoss, faultStop, faultStopAll,
			faultHandoff, faultReload, faultDisk, faultBreakClients,
		}
	case wild:
		all := []faultKind{faultTrap, faultTrap, faultTrap}
		for k := range faultHang { // addDiskFaults plans the rest.
			all = append(all, k)
		}
		return all
	}
	return nil
}

// planFaults enables a random subset of the class's kinds and schedules faults of those kinds.
func planFaults(r rng, p *plan) (faults []fault) {
	if p.class == oneCrash {
		duration := r.between(10*time.Millisecond, p.length)
		return []fault{{
			at: p.length/4 + r.between(0, p.length/2), kind: pick(r, faultCrash, faultTrap, faultTrap, faultPowerLoss), node: activeNode,
			duration: duration, trap: trap{targetGrant, pick(r, afterFrame, aroundFrame), crashSender, duration},
		}}
	}
	var enabled []faultKind
	for _, k := range kindsOf(p.class) {
		if r.chance(0.4) {
			enabled = append(enabled, k)
		}
	}
	if p.class == restarts {
		faults = []fault{{kind: faultStopAll, at: r.between(0, p.length), duration: r.between(0, 10*p.options.FailureTimeout)}}
	}
	if len(enabled) == 0 {
		return faults
	}
	for range 1 + r.IntN(10) {
		f := fault{
			at: time.Duration(r.Float64() * float64(p.length)), kind: pick(r, enabled...),
			node: r.IntN(p.nodes), other: r.IntN(p.nodes), duration: r.between(5*time.Millisecond, 6*p.options.FailureTimeout),
			variant: r.IntN(1 << 16), trap: planTrap(r, p.class),
		}
		f.trap.duration = f.duration
		if r.chance(0.5) {
			f.node = activeNode
		}
		faults = append(faults, f)
	}
	if (p.class == wild || p.class == crashes) && r.chance(0.5) {
		// Crash the active node while the standbys' copies differ, and then crash the standby with
		// the most recent copy.
		duration := 2 * p.options.FailureTimeout
		faults = append(faults,
			fault{kind: faultTrap, at: r.between(0, p.length), trap: trap{targetEntries, aroundFrame, crashSender, duration}},
			fault{kind: faultTrap, trap: trap{targetFetch, pick(r, insteadOfFrame, afterFrame), crashReceiver, duration}})
	}
	slices.SortStableFunc(faults, func(a, b fault) int { return cmp.Compare(a.at, b.at) })
	return faults
}

// inject makes a fault happen now.
func (w *world) inject(f *fault) {
	h := w.hosts[0]
	if f.node == activeNode {
		if a := w.active(); a != nil {
			h = a
		}
	} else {
		h = w.hosts[f.node]
	}
	other := w.hosts[f.other]
	if other == h {
		other = w.hosts[(f.other+1)%len(w.hosts)]
	}
	w.tracef("fault: %s (%s, %s)", f, h.name, other.name)
	w.faultCounts[f.kind]++
	switch {
	case w.quorum != nil && w.injectQuorumFault(f, h):
	case f.kind < faultPause:
		w.injectProcessFault(f, h, other)
	case f.kind < faultPartitionOneWay:
		w.injectClockFault(f, h)
	case f.kind < faultHang:
		w.injectNetworkFault(f, h, other)
	default:
		w.injectDiskFault(f, h)
	}
}
