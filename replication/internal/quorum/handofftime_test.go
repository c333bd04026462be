package quorum_test

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/internal/engine"
	"github.com/caddylock/caddylock/replication/internal/env"
	"github.com/caddylock/caddylock/replication/internal/quorum"
)

// handoffAllowance is the most that slow syncs add to the time of a handoff: eight, of a timeout each.
const handoffAllowance = 8 * timeout

// afterLongRound returns a quorum whose last round has taken longer than the timeout, and in which no further
// round and no handoff can succeed.
func afterLongRound(t *testing.T) *world {
	w := newWorld(t, env.Sizes{})
	dropAcks := func(_, _ *host, r quorum.Received) bool { return !is(r, pb.MsgAppResp) }
	w.passes = dropAcks
	c := w.a.dial()
	c.send("A#1 3600 try k")
	w.run(timeout * 3 / 2)

	w.passes = nil
	w.until("the key is granted", func() bool { return c.grants() == 1 })
	w.passes = dropAcks
	return w
}

func TestHandoffAfterALongRoundGetsMoreTimeUpToALimit(t *testing.T) {
	t.Parallel()
	w := afterLongRound(t)
	began := w.now
	if err := w.a.node.RequestHandoff(replication.HandoffRequest{}); err != nil {
		t.Fatal(err)
	}
	w.until("the handoff fails", func() bool { return w.a.logged("handoff-failed") > 0 })
	if got, want := w.now-began, timeout+handoffAllowance; got != want {
		t.Errorf("the handoff failed after %s, want %s", got, want)
	}
}

// The nodes stand still while Handoff waits, because only the test runs them.
func TestOperatorWaitsLongerThanAHandoffMayTake(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := afterLongRound(t)
		began := time.Now()
		_, err := w.a.node.Handoff(t.Context(), replication.HandoffRequest{})
		if got, want := time.Since(began), 2*timeout+handoffAllowance; got != want || !errors.Is(err, engine.ErrHandoffUnsure) {
			t.Errorf("got %v after %s, want %v after %s", err, got, engine.ErrHandoffUnsure, want)
		}
	})
}
