package quorum_test

import (
	"fmt"
	"testing"
	"time"

	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/caddylock/caddylock/replication/internal/env"
	"github.com/caddylock/caddylock/replication/internal/quorum"
)

const rest = 20 * latency

// busyWorld is a quorum with one client, which sends a request as soon as it has the reply to the last.
type busyWorld struct {
	*world
	client *caller
}

// newWorldWithReserve returns a quorum in which c is further away than b, and has become a reserve.
func newWorldWithReserve(t *testing.T) busyWorld {
	w := newWorld(t, env.Sizes{Rest: rest})
	w.c.linkTo(w.a).delay = latency
	b := busyWorld{w, w.a.dial()}
	if b.rounds(40); !w.c.linkTo(w.a).resting {
		t.Fatal("c does not rest")
	}
	return b
}

// rounds acquires a key in each of n rounds, and returns how long that took.
func (w busyWorld) rounds(n int) time.Duration {
	began := w.now
	for range n {
		want := w.client.grants() + 1
		w.client.send(fmt.Sprintf("A#%d 3600 try key/%d", want, want))
		w.until("the key is granted", func() bool { return w.client.grants() == want })
	}
	return w.now - began
}

func TestReserveStoresManyRoundsAtOnce(t *testing.T) {
	t.Parallel()
	w := newWorldWithReserve(t)
	b, c := w.b.disk.Syncs(), w.c.disk.Syncs()
	if took := w.rounds(30); took != 30*2*latency {
		t.Errorf("30 rounds took %v, want a round trip to b for each", took)
	}
	if b, c = w.b.disk.Syncs()-b, w.c.disk.Syncs()-c; b < 30 || c > 10 {
		t.Errorf("b synced %d times and c %d times, want 30 and at most 10", b, c)
	}
	if w.run(timeout / 4); w.c.held() != 70 {
		t.Errorf("c has %d locks, want 70", w.c.held())
	}
}

// A recovery on the reserve must find every grant that was answered.
func TestReserveIsSentEachRoundBeforeItsReplies(t *testing.T) {
	t.Parallel()
	w := newWorldWithReserve(t)
	last := make(map[*host]uint64)
	w.passes = func(_, to *host, r quorum.Received) bool {
		for _, e := range r.Message.GetEntries() {
			last[to] = e.GetIndex()
		}
		return true
	}
	for range 10 {
		if w.rounds(1); last[w.c] != last[w.b] {
			t.Fatalf("b was sent entry %d, and c only entry %d", last[w.b], last[w.c])
		}
	}
}

func TestReserveStepsInForAStalledFollower(t *testing.T) {
	t.Parallel()
	w := newWorldWithReserve(t)
	w.passes = func(from, _ *host, r quorum.Received) bool { return from != w.b || !is(r, pb.MsgAppResp) }
	if took := w.rounds(4); took > 4*rest+3*latency {
		t.Errorf("4 rounds took %v, want at most one rest for each", took)
	}
	if took := w.rounds(10); took != 10*3*latency {
		t.Errorf("10 more rounds took %v, want a round trip to c for each", took)
	}
}

func TestReserveThatHasBecomeTheFastestStopsResting(t *testing.T) {
	t.Parallel()
	w := newWorldWithReserve(t)
	w.b.linkTo(w.a).delay, w.c.linkTo(w.a).delay = latency, 0
	w.rounds(int(time.Second/(3*latency)) + 20)
	if took := w.rounds(10); took != 10*2*latency {
		t.Errorf("10 rounds took %v, want a round trip to c for each", took)
	}
}

func TestNoFollowerRestsWhileKeysAreHandedOver(t *testing.T) {
	t.Parallel()
	w := newWorldWithReserve(t)
	const handovers = 8
	for i := range handovers + 1 {
		w.client.send(fmt.Sprintf("A#%d 3600 0 contended", 100+i))
	}
	for i := range handovers + 1 {
		w.until("the key is granted", func() bool { return w.client.grants() == 41+i })
		if i < handovers {
			w.client.send(fmt.Sprintf("R#%d %d contended", 200+i, w.a.node.Parts().Shards.Tokens.Last()))
		}
	}
	if w.c.linkTo(w.a).resting {
		t.Error("c rests")
	}
}

func TestNoFollowerRestsBetweenRareRounds(t *testing.T) {
	t.Parallel()
	w := newWorldWithReserve(t)
	w.run(2 * rest)
	if w.rounds(1); w.c.linkTo(w.a).resting {
		t.Error("c rests")
	}
}
