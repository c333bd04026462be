package quorum_test

import (
	"slices"
	"strings"
	"syscall"
	"testing"

	pb "go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"github.com/caddylock/caddylock/replication/internal/env"
	"github.com/caddylock/caddylock/replication/internal/quorum"
)

func TestRoundOfSeveralBatchesIsAnsweredAfterItsLastBatch(t *testing.T) {
	t.Parallel()
	w := newWorld(t, env.Sizes{Batch: 30})
	var first, last uint64
	w.passes = func(_, _ *host, r quorum.Received) bool {
		for _, e := range r.Message.GetEntries() {
			if last = max(last, e.GetIndex()); first == 0 {
				first = last
			}
		}
		return !slices.ContainsFunc(r.Message.GetEntries(), func(e *pb.Entry) bool { return e.GetIndex() > first })
	}
	c := w.a.dial()
	c.send("A#1 60 try one", "A#2 60 try two", "A#3 60 try three")
	w.run(timeout / 2)
	if last != first+2 || w.b.held() != 1 {
		t.Fatalf("the round has %d batches and %d are committed, want 3 and 1", last+1-first, w.b.held())
	}
	if c.grants() > 0 {
		t.Errorf("got %q before the round is committed", &c.replies)
	}
	w.passes = nil
	w.until("the round is answered", func() bool { return c.grants() == 3 })
}

func TestQueryIsAnsweredOnlyAfterARound(t *testing.T) {
	t.Parallel()
	w := newWorld(t, env.Sizes{})
	w.passes = func(_, _ *host, r quorum.Received) bool { return !is(r, pb.MsgApp) }
	c := w.a.dial()
	c.send("Q key")
	if w.run(timeout / 2); c.replies.Len() > 0 {
		t.Errorf("got %q although no follower has confirmed the leader", &c.replies)
	}
	w.passes = nil
	w.until("the query is answered", func() bool { return c.replies.Len() > 0 })
}

func TestRoundTakesOneAppendForEachFollower(t *testing.T) {
	t.Parallel()
	w := newWorld(t, env.Sizes{})
	appends := 0
	w.passes = func(_, _ *host, r quorum.Received) bool {
		if is(r, pb.MsgApp) {
			appends++
		}
		return !is(r, pb.MsgHeartbeatResp) // Raft answers it with an append if a round is in flight.
	}
	w.a.acquire(0, 0)
	if w.run(timeout / 4); appends != 2 || w.b.held() != 1 || w.c.held() != 1 {
		t.Errorf("after %d appends the followers have %d and %d locks, want 2 appends and 1 lock", appends, w.b.held(), w.c.held())
	}
}

func TestRepeatedProbesAreSmall(t *testing.T) {
	t.Parallel()
	w := newWorld(t, env.Sizes{})
	w.c.kill()
	w.a.acquire(0, 79)
	probes := 0
	w.passes = func(from, to *host, r quorum.Received) bool {
		if entries := len(r.Message.GetEntries()); to == w.c && entries > 0 {
			if probes++; proto.Size(r.Message) > 1000 {
				t.Errorf("a probe has %d entries in %d bytes, want at most 1000", entries, proto.Size(r.Message))
			}
		}
		return from != w.c || !is(r, pb.MsgAppResp) || r.Message.GetReject()
	}
	w.c.start()
	w.until("a has repeated its probe", func() bool { return probes > 3 })
}

// Only the node's own heartbeats get through, so the engine sees a majority and Raft does not.
func TestWarningOfRaftIsLoggedOnceAMinute(t *testing.T) {
	t.Parallel()
	w := newWorld(t, env.Sizes{})
	w.passes = func(_, to *host, r quorum.Received) bool {
		return to != w.a || !is(r, pb.MsgHeartbeatResp) && !is(r, pb.MsgAppResp)
	}
	term := w.a.node.Status().Quorum.Term
	w.until("a has stepped down three times", func() bool { return w.a.node.Status().Quorum.Term >= term+3 })
	lines := w.a.logs.FilterField(zap.String("event", "raft-warning")).All()
	if len(lines) != 1 || !strings.Contains(lines[0].ContextMap()["detail"].(string), "quorum is not active") {
		t.Fatalf("got %v, want one warning about the quorum", lines)
	}
	if w.run(65 * timeout); w.a.logged("raft-warning") != 2 {
		t.Errorf("got %d warnings after a minute, want 2", w.a.logged("raft-warning"))
	}
}

// Its followers go on answering, so Raft alone would keep it as the leader.
func TestLeaderWithFailedDiskStepsDownAtOnce(t *testing.T) {
	t.Parallel()
	w := newWorld(t, env.Sizes{})
	w.a.acquire(0, 4)
	w.a.disk.FailWrites(syscall.ENOSPC)
	w.a.dial().send("A 60 try other")
	if w.run(timeout / 8); w.a.node.Serving() {
		t.Error("a still serves")
	}
	w.until("b serves with the locks", func() bool { return w.b.node.Serving() && w.b.held() >= 5 })
	if w.a.logged("raft-warning") > 0 {
		t.Error("Raft was made to believe that its followers are silent")
	}
	w.a.disk.FailWrites(nil)
	w.awaitSync()
}

func TestNodeWithFailedDiskTakesNoEntries(t *testing.T) {
	t.Parallel()
	w := newWorld(t, env.Sizes{})
	w.c.disk.FailWrites(syscall.ENOSPC)
	if w.a.acquire(0, 99); w.c.held() > 10 {
		t.Errorf("c has %d locks, want at most those of the write that failed", w.c.held())
	}
	w.c.disk.FailWrites(nil)
	if w.awaitSync(); w.c.held() != 100 {
		t.Errorf("c has %d locks after the repair, want 100", w.c.held())
	}
}

func TestFirstListedFollowerIsElectedAtOnce(t *testing.T) {
	t.Parallel()
	w := newWorld(t, env.Sizes{})
	term := w.a.node.Status().Quorum.Term
	w.a.kill()
	if w.run(timeout / 8); !w.b.node.Serving() || w.b.node.Status().Quorum.Term != term+1 {
		t.Errorf("got %+v, want b to lead in term %d", w.b.node.Status(), term+1)
	}
}

func TestCandidateAsksForVotesOnlyAfterItsTermIsStored(t *testing.T) {
	t.Parallel()
	w := newWorld(t, env.Sizes{})
	w.b.diskTime = timeout / 8
	syncs, asked := w.b.disk.Syncs(), false
	w.passes = func(from, _ *host, r quorum.Received) bool {
		if from == w.b && is(r, pb.MsgVote) {
			if asked = true; w.b.disk.Syncs() == syncs {
				t.Error("b asks for a vote before it has synced anything")
			}
		}
		return true
	}
	w.a.kill()
	w.until("b asks for a vote", func() bool { return asked })
}

// The library panics at a commit index beyond the end of the log.
func TestNodeRestoredFromBackupJoinsAsNewNode(t *testing.T) {
	t.Parallel()
	w := newWorld(t, env.Sizes{})
	backup := w.c.disk.Clone()
	w.a.acquire(0, 9)
	w.run(timeout / 4)
	w.c.kill()
	w.c.disk = backup
	w.c.start()
	w.until("c has discarded its log", func() bool { return w.c.logged("quorum-rejoined") == 1 })
	if w.awaitSync(); w.c.held() != 10 {
		t.Errorf("c has %d locks, want 10", w.c.held())
	}
}
