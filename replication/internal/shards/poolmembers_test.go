package shards

import (
	"testing"

	"github.com/caddylock/caddylock/lockcore"
)

func TestResentFailureCountsOnceAndIsForgottenWithItsPoolAfterADay(t *testing.T) {
	t.Parallel()
	set, key := decidingSet(t), []byte("k")
	set.Pools.use(0, []byte("{k}"), &lockcore.Demand{Members: []lockcore.Member{{Key: key}}})
	s := set.Of(key)
	s.NoteOutcome(key, 7, 1)
	s.NoteOutcome(key, 7, 1)
	if got := set.Pools.failuresOf("k"); got.Failed != 1 || got.Runs != 1 {
		t.Errorf("got %+v, want one failed run", got)
	}

	o := s.members["k"].outcomes
	o.Last = o.Last.Add(-failureMemory)
	set.Pools.forgetUnused(lockcore.Instant(failureMemory))
	if s.members != nil || len(set.Pools.byName) > 0 {
		t.Errorf("got %v, want nothing after a day", s.members)
	}
}
