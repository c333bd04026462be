//go:build linux

package chaos

import (
	"slices"
	"testing"

	"github.com/caddylock/caddylock/test/workload"
)

// A partition excuses these histories with async replication. Nothing excuses them in a quorum round.
func TestQuorumRoundsHaveNoExcuse(t *testing.T) {
	t.Parallel()
	const firstTerm, secondTerm, recovered = 1 << 30, 2 << 30, 1000
	lostAt := func(at, deadline instant) *attempt {
		a := held(firstTerm, 10, at)
		a.outcome, a.deadline = lost, deadline
		return a
	}
	abandoned := func() *attempt {
		a := held(firstTerm, 10, 20)
		a.outcome, a.releaseStart = unconfirmed, 0
		return a
	}
	otherKey := held(firstTerm, 30, 40)
	otherKey.key = "other"
	for name, c := range map[string]struct {
		history   []*attempt
		violation bool
	}{
		"both sides grant a key":               {[]*attempt{held(firstTerm, 10, 50), held(secondTerm, 20, 30)}, true},
		"the next leader ignores a lease":      {[]*attempt{abandoned(), held(secondTerm, 30, 40)}, true},
		"the old leader grants after the next": {[]*attempt{held(secondTerm, 10, 20), otherKey}, true},
		"the next leader has forgotten a lock": {[]*attempt{lostAt(20, 500)}, true},
		"a lease ends during an outage":        {[]*attempt{lostAt(20, 20), held(secondTerm, 30, 40)}, false},
	} {
		check := func(replication string) error {
			p := &plan{replication: replication, faults: []scheduledFault{{fault: networkFaults[0]}}}
			round := &callers{history: history{attempts: c.history}, traffic: newTraffic(nil)}
			return round.check(p.harm(), recovered, make(workload.Tokens), newFindings())
		}
		wantViolation(t, name+", quorum", check("quorum"), c.violation)
		wantViolation(t, name+", async", check("async"), false)
	}
}

func TestQuorumRoundsHaveEveryFaultAndSize(t *testing.T) {
	t.Parallel()
	for _, size := range []int{3, 5} {
		missing := slices.Clone(faults)
		for seed := range uint64(1000) {
			p := newPlan(seed, faults, true)
			if !p.quorum() || !p.harm().keepsGrants() {
				t.Fatalf("got a plan that may lose grants: %s", p)
			}
			for _, f := range p.faults {
				missing = slices.DeleteFunc(missing, func(m *fault) bool { return m == f.fault && p.size == size })
			}
		}
		for _, f := range missing {
			t.Errorf("no round with %d nodes has the fault %q", size, f.name)
		}
	}
}

func TestAnyFewRoundsHaveAllKindsOfClusters(t *testing.T) {
	t.Parallel()
	for from := range uint64(100) {
		var quorumSizes []int
		for seed := from; seed < from+2*quorumEvery; seed++ {
			if p := newPlan(seed, faults, false); p.quorum() {
				quorumSizes = append(quorumSizes, p.size)
			}
		}
		if slices.Sort(quorumSizes); !slices.Equal(quorumSizes, []int{3, 5}) {
			t.Errorf("from seed %d: got quorums of %v nodes, want one of 3 and one of 5", from, quorumSizes)
		}
	}
}
