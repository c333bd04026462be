package store

import (
	"testing"
	"time"

	"github.com/caddylock/caddylock/lockcore"
)

func TestEachLongDecisionIsCoveredByItsWriteAndByTheLongestUnsyncedLease(t *testing.T) {
	t.Parallel()
	r := new(Recorder)
	r.syncsLong.Store(true)
	r.longest.setHasJournal(true)
	decide := func(lease, wantLongest time.Duration) {
		t.Helper()
		r.noteLongDecision([]lockcore.Effect{{Kind: lockcore.Granted, Term: lease}})
		if write, longest := r.longWrite.Load(), r.longest.unrecorded(); write != r.begun.Load()+1 || longest != wantLongest {
			t.Errorf("a lease of %s after %d writes: got the write %d and the lease %s, want the next and %s", lease, r.begun.Load(), write, longest, wantLongest)
		}
	}

	decide(2*time.Hour, 2*time.Hour)
	decide(time.Hour, 2*time.Hour)
	decide(3*time.Hour, 3*time.Hour)
	r.longest.noteSynced(r.begun.Add(1))
	decide(time.Hour, time.Hour)
	decide(2*time.Hour, 2*time.Hour)

	r.noteLongDecision([]lockcore.Effect{{Kind: lockcore.Released, Term: time.Hour}, {Kind: lockcore.Cancelled}})
	if got := r.cancelWrite.Load(); got != 2 {
		t.Errorf("the cancel waits for the write %d, want 2", got)
	}
}
