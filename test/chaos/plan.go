//go:build linux

package chaos

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// harm is the worst effect that a fault may have on locks, in ascending order.
type harm int

const (
	// A harmless fault loses no lock.
	harmless harm = iota
	// A harmlessAlone fault loses no lock unless it overlaps another fault.
	harmlessAlone
	// A harmlessInSync fault is harmlessAlone, but not with "replication async".
	harmlessInSync
	// An expiresLeases fault may keep a holder from renewing its lease. No fault does more harm to a
	// quorum.
	expiresLeases
	// A losesGrants fault may lose the most recent grants.
	losesGrants
	// A twoActives fault may leave two nodes active at once.
	twoActives
)

// keepsGrants reports whether every lease stays valid until its end, whichever node is active.
func (h harm) keepsGrants() bool { return h <= expiresLeases }

// fault is a failure or an operator's action.
type fault struct {
	name string
	harm harm
	// shortest and longest bound its duration.
	shortest, longest time.Duration
	// planned reports whether the fault needs a cluster that is in sync, as maintenance does.
	planned bool
	// needsNamespaces reports whether the fault is impossible with -chaos.loopback.
	needsNamespaces bool
	// quorumOnly reports whether the fault is for quorum rounds, and once whether a round may have
	// it only once.
	quorumOnly, once bool
	// Only a quorum round combines shiftsClock with breaksDisk. It is a known limit of the other
	// modes that tokens go back if the clock is set back while the disk cannot be written.
	shiftsClock, breaksDisk bool
	begin                   injector
}

// injector injects a fault and returns a function that ends it.
type injector func(bed *testbed, r *rand.Rand) (end func())

// scheduledFault is a fault with its start time and duration.
type scheduledFault struct {
	*fault
	at, duration time.Duration
	seed         uint64
}

// plan is the schedule of one round.
type plan struct {
	seed uint64
	// replication is the mode of the cluster, and size the number of its nodes.
	replication string
	size        int
	// If oneByOne is set, the cluster gets back in sync before each fault. Otherwise faults
	// overlap.
	oneByOne bool
	faults   []scheduledFault
}

const (
	// window is the period in which overlapping faults start.
	window = 8 * time.Second
	// minFaults and maxFaults bound the number of faults in a round.
	minFaults, maxFaults = 2, 5
	// One in quorumEvery seeds is a quorum round.
	quorumEvery = 3
)

// newPlan derives a plan from a seed, deterministically. The mode and the size take turns, so that
// a short run has them all.
func newPlan(seed uint64, faults []*fault, onlyQuorum bool) *plan {
	r := rand.New(rand.NewPCG(seed, 0))
	p := &plan{seed: seed, size: 3, oneByOne: r.IntN(5) < 2, replication: []string{"sync", "async"}[r.IntN(2)]}
	if onlyQuorum || seed%quorumEvery == quorumEvery-1 {
		p.replication, p.size = "quorum", []int{3, 5}[seed%2]
	}
	clock := r.IntN(2) == 0
	possible := slices.DeleteFunc(slices.Clone(faults), func(f *fault) bool { return !p.allows(f, clock) })
	for range minFaults + r.IntN(maxFaults-minFaults+1) {
		i := r.IntN(len(possible))
		f := possible[i]
		if f.once {
			possible = slices.Delete(possible, i, i+1)
		}
		p.faults = append(p.faults, scheduledFault{
			fault: f, at: time.Duration(r.Int64N(int64(window))), seed: r.Uint64(),
			duration: f.shortest + time.Duration(r.Int64N(int64(f.longest-f.shortest)+1)),
		})
	}
	return p
}

func (p *plan) quorum() bool { return p.replication == "quorum" }

// allows reports whether the round may have a fault. clock chooses between clock and disk faults.
func (p *plan) allows(f *fault, clock bool) bool {
	switch {
	case !p.quorum() && (f.quorumOnly || f.shiftsClock && !clock || f.breaksDisk && clock):
		return false
	case p.oneByOne:
		return f.harm <= harmlessAlone || f.harm == harmlessInSync && p.replication != "async"
	}
	return !f.planned
}

// worstHarm returns the effect that no fault may exceed in the plan's mode.
func (p *plan) worstHarm() harm {
	if p.quorum() {
		return expiresLeases
	}
	return twoActives
}

// harm returns the worst effect of the whole plan: harmless, expiresLeases, losesGrants or twoActives.
func (p *plan) harm() harm {
	if p.oneByOne {
		return harmless
	}
	if p.quorum() {
		return p.worstHarm() // Even disk faults stop the service if they overlap.
	}
	worst := harmless
	for _, f := range p.faults {
		worst = max(worst, f.harm)
	}
	if worst == harmless {
		return harmless
	}
	return max(worst, losesGrants)
}

func (p *plan) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "seed %d, %d nodes, replication %s", p.seed, p.size, p.replication)
	if p.oneByOne {
		b.WriteString(", one by one")
	}
	for _, f := range p.faults {
		b.WriteString("\n\t")
		if !p.oneByOne {
			fmt.Fprintf(&b, "after %s ", f.at.Round(time.Millisecond))
		}
		fmt.Fprintf(&b, "%s for %s", f.name, f.duration.Round(time.Millisecond))
	}
	return b.String()
}

// play injects the faults and returns when all have ended.
func (p *plan) play(bed *testbed) {
	if p.oneByOne {
		for _, f := range p.faults {
			end := f.start(bed)
			time.Sleep(f.duration)
			end()
			bed.cluster.AwaitInSync()
		}
		return
	}
	type event struct {
		at time.Duration
		do func()
	}
	var events []event
	for _, f := range p.faults {
		var end func()
		events = append(events,
			event{f.at, func() { end = f.start(bed) }},
			event{f.at + f.duration, func() { end() }})
	}
	slices.SortStableFunc(events, func(x, y event) int { return cmp.Compare(x.at, y.at) })
	began := time.Now()
	for _, e := range events {
		time.Sleep(e.at - time.Since(began))
		e.do()
	}
}

func (f scheduledFault) start(bed *testbed) (end func()) {
	return f.begin(bed, rand.New(rand.NewPCG(f.seed, 0)))
}
