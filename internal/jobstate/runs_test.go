package jobstate

import (
	"math/rand/v2"
	"testing"

	"github.com/caddylock/caddylock/lockcore/wire"
)

func TestNodesAgreeOnRunsInAnyOrder(t *testing.T) {
	outcomes := []wire.Outcome{0, wire.OutcomeOK, wire.OutcomeFailed, OutcomeExpired}
	for seed := range uint64(500) {
		random := rand.New(rand.NewPCG(seed, 0))
		var nodes [3]Runs
		for range 15 {
			r, g := &nodes[random.IntN(3)], Grant{1 + random.Uint64N(6), random.Int64N(9)}
			r.NoteGrant(g)
			switch random.IntN(3) {
			case 0:
				r.NoteUnstarted(g.Token, false)
			case 1:
				r.NoteEnd(g, g.Time, outcomes[random.IntN(len(outcomes))], false)
			}
		}

		var forwards, backwards Runs
		for i := range nodes {
			forwards.Merge(nodes[i])
			backwards.Merge(nodes[2-i])
			backwards.Merge(nodes[2])
		}
		if forwards != backwards {
			t.Fatalf("seed %d: got %+v and %+v", seed, forwards, backwards)
		}
	}
}

func TestSkipsKeepTheRunThatAnEarlierReleaseStored(t *testing.T) {
	run := Grant{1, 100}
	r := Runs{Grant: run}
	for _, skip := range []Grant{{2, 200}, {3, 300}} {
		olderPeer := Runs{Grant: skip}
		r.Merge(olderPeer)
		r.NoteUnstarted(skip.Token, false)
		r.Merge(olderPeer)
		if got := r.LastRun(); got != run {
			t.Errorf("after the skip %v: got the run %v, want %v", skip, got, run)
		}
	}
}

func TestUnstartedHoldBecomesARunOnlyWithAReportedOutcome(t *testing.T) {
	for outcome, isRun := range map[wire.Outcome]bool{0: false, OutcomeExpired: false, wire.OutcomeOK: true} {
		r, hold := Runs{End: End{Token: 1, Outcome: OutcomeExpired}}, Grant{2, 200}
		r.NoteGrant(hold)
		r.NoteUnstarted(hold.Token, false)
		r.NoteEnd(hold, 300, outcome, false)
		r.NoteUnstarted(hold.Token, false)
		if (r.LastRun() == hold) != isRun || r.IsFailing() == isRun {
			t.Errorf("outcome %d: got %+v", outcome, r)
		}
	}
}

func TestLastStartedRunDecidesAndItsReportBeatsItsExpiry(t *testing.T) {
	const ok, failed, expired = wire.OutcomeOK, wire.OutcomeFailed, OutcomeExpired
	end := func(token uint64, outcome wire.Outcome) End { return End{Token: token, Outcome: outcome} }
	for _, c := range []struct {
		first, second End
		want          string
	}{
		{end(2, ok), end(1, failed), "ok"},
		{end(2, ok), end(1, expired), "ok"},
		{end(2, failed), end(1, ok), "failed"},
		{end(2, expired), end(1, ok), "expired"},
		{end(1, ok), end(2, expired), "expired"},
		{end(1, expired), end(1, ok), "ok"},
		{end(1, expired), end(1, failed), "failed"},
		{end(1, expired), end(1, 0), "expired"},
		{end(1, ok), end(1, expired), "ok"},
		{end(1, 0), end(1, expired), ""},
		{end(1, 0), end(1, failed), "failed"},
	} {
		var alone, merged Runs
		for at, e := range []End{c.first, c.second} {
			var peer Runs
			peer.NoteEnd(Grant{Token: e.Token}, int64(at), e.Outcome, false)
			merged.Merge(peer)
			alone.NoteEnd(Grant{Token: e.Token}, int64(at), e.Outcome, false)
		}
		if alone.End.Result() != c.want || merged.End.Result() != c.want {
			t.Errorf("%+v: got %q on one node and %q from two", c, alone.End.Result(), merged.End.Result())
		}
	}
}
