package reconcile

import (
	"testing"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/engine"
	"github.com/caddylock/caddylock/replication/internal/shards"
)

func TestFloodOfTimeoutsDisplacesNoAcquireThatWasResentAfterTheFailover(t *testing.T) {
	t.Parallel()
	r := newReconciler()
	r.NoteFailover()
	owner, key := &lockcore.Owner{Client: "anna"}, []byte("k")
	timeOut := func(tag uint64, at, waited time.Duration) {
		r.shards.At(0).With(lockcore.Instant(at), func(*lockcore.Table, lockcore.Instant) {
			e := lockcore.Effect{Kind: lockcore.TimedOut, Conn: new(struct{ shards.Receiver }), Owner: owner, Acquire: tag, Key: key, Age: waited}
			r.Observe(0, []lockcore.Effect{e}, shards.Cause{})
		})
	}

	const first, late, long = 1, maxTombstones + 1, maxTombstones + 2
	for tag := uint64(first); tag <= maxTombstones; tag++ {
		timeOut(tag, time.Hour, 0)
	}
	timeOut(late, 2*time.Hour, time.Second)
	timeOut(long, 2*time.Hour, time.Hour)

	for tag, want := range map[uint64]bool{first: true, late: false, long: true} {
		if got := r.isSettled(&Peer{Kind: engine.Unanswered}, &lockcore.Held{Key: key, Owner: owner, Tag: tag}, nil); got != want {
			t.Errorf("the acquire %d is remembered: got %t, want %t", tag, got, want)
		}
	}
}
