package sim

import (
	"cmp"
	"slices"
	"time"

	"github.com/caddylock/caddylock/replication"
)

// The classes of the quorum runs.
const (
	// quorumWild plans may contain every kind of fault, but leave a majority of the disks. No lock
	// may be lost, and no key may have two holders.
	quorumWild class = "quorum"
	// quorumSwitch plans change the mode of replication several times, with the same guarantees.
	quorumSwitch class = "quorum switch"
	// quorumRoughSwitch plans do so amid crashes and partitions, which the other modes do not survive
	// without loss. The guarantees hold while a quorum is in force, and the cluster must settle in the
	// last mode by itself.
	quorumRoughSwitch class = "quorum rough switch"
	// quorumRecovery plans also lose a majority of the nodes, and an operator recovers the rest.
	quorumRecovery class = "quorum recovery"
	// quorumMistakes plans also start nodes with wrong configurations, which must cost no guarantee.
	quorumMistakes class = "quorum mistakes"
)

// quorum reports whether the plan is for a quorum run.
func (p *plan) quorum() bool {
	if p.class == lasting {
		return p.options.Quorum
	}
	return slices.Contains([]class{quorumWild, quorumSwitch, quorumRoughSwitch, quorumRecovery, quorumMistakes}, p.class)
}

// newQuorumPlan keeps the timing and the clients of a seed's plan, and replaces the cluster and the faults.
func newQuorumPlan(seed uint64) plan {
	p, r := newPlan(seed), newRNG(seed^0x71756f72756d)
	p.class = pick(r, quorumWild, quorumWild, quorumWild, quorumWild, quorumWild, quorumWild, quorumMistakes, quorumSwitch, quorumRoughSwitch, quorumRecovery)
	if r.chance(0.6) {
		p.share()
	}
	p.nodes, p.spares = pick(r, 3, 3, 3, 4, 5), r.IntN(3)
	p.smallJournal = pick[int64](r, 0, 500, 500, 2000)
	p.diskLatency = pick(r, 100*time.Microsecond, 2*time.Millisecond, 15*time.Millisecond)
	p.nodeDrift, p.clientDrift = r.chance(0.2), r.chance(0.2)
	p.faultsAtStart = r.chance(0.25)
	p.options.Quorum, p.options.Journal = true, pick(r, replication.JournalOn, replication.JournalFsync)
	kinds := append(kindsOf(wild), faultCrash, faultPowerLoss, faultPause, faultJoin, faultLeave)
	switch p.class {
	case quorumSwitch:
		p.options.Quorum, p.spares, p.logTail, p.nodeDrift, p.faultsAtStart = r.chance(0.3), 0, 0, false, false
		kinds = []faultKind{faultHandoff, faultBreakClients}
	case quorumRoughSwitch:
		p.options.Quorum, p.spares = r.chance(0.5), 0
		kinds = slices.DeleteFunc(kinds, func(k faultKind) bool { return k == faultJoin || k == faultLeave })
	}
	p.faults = planQuorumFaults(r, &p, kinds)
	return p
}

// planQuorumFaults schedules faults of a random subset of the kinds. Many follow closely on the one before.
func planQuorumFaults(r rng, p *plan, kinds []faultKind) (faults []fault) {
	kinds = slices.DeleteFunc(kinds, func(faultKind) bool { return r.chance(0.6) })
	if len(kinds) == 0 {
		return nil
	}
	ft, at := p.options.FailureTimeout, time.Duration(0)
	for range 4 + r.IntN(36) {
		if at += r.between(0, ft); at >= p.length || r.chance(0.6) {
			at = time.Duration(r.Float64() * float64(p.length))
		}
		f := fault{
			at: at, kind: pick(r, kinds...), node: pick(r, activeNode, r.IntN(p.nodes)), other: r.IntN(p.nodes),
			duration: r.between(5*time.Millisecond, 6*ft), variant: r.IntN(1 << 16),
		}
		f.trap = trap{
			target: targetVoteRequest + target(r.IntN(len(raftTargets))), timing: timing(r.IntN(int(numTimings))),
			action: pick(r, resetLink, partitionLink, crashSender, crashReceiver, pauseReceiver, pauseSender, cutSendersPower), duration: f.duration,
		}
		faults = append(faults, f)
	}
	slices.SortStableFunc(faults, func(a, b fault) int { return cmp.Compare(a.at, b.at) })
	return faults
}
