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

// harm is what a fault may do to locks.
type harm int

const (
	// harmless: no lock is lost.
	harmless harm = iota
	// harmlessAlone: the same, if nothing else happens at the time.
	harmlessAlone
	// harmlessInSync: the same, and only with "replication sync".
	harmlessInSync
	// losesGrants: those that were made last may be lost.
	losesGrants
	// twoActives: two nodes may be active at once.
	twoActives
)

// fault is something that goes wrong, or that an operator does.
type fault struct {
	name string
	harm harm
	// It lasts for shortest to longest.
	shortest, longest time.Duration
	// planned: it is done to a cluster that is whole, as an operator would.
	planned bool
	// isolated: it takes hosts of their own.
	isolated bool
	// time and disk: a clock that is set back while nothing can be stored makes tokens
	// begin anew. It is a known limit, so these do not come together.
	time, disk bool
	// begin makes it happen, and returns what ends it.
	begin func(w *world, r *rand.Rand) (end func())
}

// act is a fault with its time.
type act struct {
	*fault
	at, lasts time.Duration
	seed      uint64
}

// plan is what happens in a round.
type plan struct {
	seed uint64
	// oneByOne: the cluster is whole again before the next fault.
	oneByOne, sync bool
	acts           []act
}

const (
	// window is the time in which faults begin that overlap.
	window = 8 * time.Second
	// minActs and maxActs bound how many faults a round has.
	minActs, maxActs = 2, 5
)

// newPlan returns the plan of a seed: the same each time.
func newPlan(seed uint64, faults []*fault) *plan {
	r := rand.New(rand.NewPCG(seed, 0))
	p := &plan{seed: seed, oneByOne: r.IntN(5) < 2, sync: r.IntN(2) == 0}
	var possible []*fault
	for _, f := range faults {
		if p.oneByOne && (f.harm <= harmlessAlone || f.harm == harmlessInSync && p.sync) || !p.oneByOne && !f.planned {
			possible = append(possible, f)
		}
	}
	clock := r.IntN(2) == 0
	possible = slices.DeleteFunc(possible, func(f *fault) bool { return f.time && !clock || f.disk && clock })
	for range minActs + r.IntN(maxActs-minActs+1) {
		f := possible[r.IntN(len(possible))]
		p.acts = append(p.acts, act{
			fault: f, at: time.Duration(r.Int64N(int64(window))), seed: r.Uint64(),
			lasts: f.shortest + time.Duration(r.Int64N(int64(f.longest-f.shortest)+1)),
		})
	}
	return p
}

// harm is the worst that the faults may do: harmless, losesGrants or twoActives.
func (p *plan) harm() harm {
	if p.oneByOne {
		return harmless
	}
	worst := harmless
	for _, a := range p.acts {
		worst = max(worst, a.harm)
	}
	if worst == harmless {
		return harmless
	}
	return max(worst, losesGrants)
}

func (p *plan) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "seed %d, replication %s", p.seed, map[bool]string{true: "sync", false: "async"}[p.sync])
	if p.oneByOne {
		b.WriteString(", one by one")
	}
	for _, a := range p.acts {
		b.WriteString("\n\t")
		if !p.oneByOne {
			fmt.Fprintf(&b, "after %s ", a.at.Round(time.Millisecond))
		}
		fmt.Fprintf(&b, "%s for %s", a.name, a.lasts.Round(time.Millisecond))
	}
	return b.String()
}

// play lets everything happen and end. whole waits until the cluster is.
func (p *plan) play(w *world, whole func()) {
	if p.oneByOne {
		for _, a := range p.acts {
			end := a.start(w)
			time.Sleep(a.lasts)
			end()
			whole()
		}
		return
	}
	type moment struct {
		at time.Duration
		do func()
	}
	var moments []moment
	for _, a := range p.acts {
		var end func()
		moments = append(moments,
			moment{a.at, func() { end = a.start(w) }},
			moment{a.at + a.lasts, func() { end() }})
	}
	slices.SortStableFunc(moments, func(a, b moment) int { return cmp.Compare(a.at, b.at) })
	began := time.Now()
	for _, m := range moments {
		time.Sleep(m.at - time.Since(began))
		m.do()
	}
}

func (a act) start(w *world) (end func()) {
	return a.begin(w, rand.New(rand.NewPCG(a.seed, 0)))
}
