package quorum_test

import (
	"testing"
	"time"

	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/caddylock/caddylock/replication/access"
	"github.com/caddylock/caddylock/replication/internal/env"
	"github.com/caddylock/caddylock/replication/internal/quorum"
)

func TestVoterWithOtherRulesYieldsToTheNext(t *testing.T) {
	t.Parallel()
	w := newWorld(t, env.Sizes{})
	w.b.kill()
	w.b.rules = new(access.Policy).Rules()
	w.b.start()
	w.awaitSync()

	w.a.kill()
	w.until("a node is active", func() bool { return w.b.node.Serving() || w.c.node.Serving() })
	if w.b.node.Serving() {
		t.Error("b is active, although only c has the last leader's rules")
	}
}

// noteCampaigns drops the messages of one kind, and returns when the host has sent them to the other one.
func (w *world) noteCampaigns(kind pb.MessageType, by, other *host) *[]time.Duration {
	times := new([]time.Duration)
	w.passes = func(from, to *host, r quorum.Received) bool {
		if is(r, kind) && from == by && to == other {
			*times = append(*times, w.now)
		}
		return !is(r, kind)
	}
	return times
}

func TestCampaignThatBeginsNoTermIsRepeatedAfterHalfATimeout(t *testing.T) {
	t.Parallel()
	w := newWorld(t, env.Sizes{})
	times := w.noteCampaigns(pb.MsgPreVote, w.b, w.c)
	w.a.kill()
	w.until("b has campaigned twice", func() bool { return len(*times) >= 2 })
	if got := (*times)[1] - (*times)[0]; got != timeout/2 {
		t.Errorf("the second campaign came after %s, want %s", got, timeout/2)
	}
}

func TestPauseBetweenFailedElectionsStopsGrowing(t *testing.T) {
	t.Parallel()
	w := newWorld(t, env.Sizes{})
	w.noteCampaigns(pb.MsgVote, w.b, w.c)
	w.a.kill()
	w.run(70 * timeout)

	w.passes = nil
	w.run(5 * timeout)
	if !w.b.node.Serving() && !w.c.node.Serving() {
		t.Error("no node is active five timeouts after the votes have begun to arrive")
	}
}

func TestBetterVoterGetsItsHeadStartAgainWhenAMajorityReturns(t *testing.T) {
	t.Parallel()
	w := newWorld(t, env.Sizes{})
	times := w.noteCampaigns(pb.MsgPreVote, w.c, w.b)
	w.a.kill()
	w.run(timeout / 8) // c could campaign, and waits for b.
	w.b.kill()
	w.run(3 * timeout)

	returned := w.now
	w.b.start()
	w.until("c campaigns", func() bool { return len(*times) > 0 })
	if got := (*times)[0] - returned; got < timeout/4 {
		t.Errorf("c campaigned %s after the return of b, want at least %s", got, timeout/4)
	}
}

func TestVoterThatHasJustStartedCampaignsAtOnce(t *testing.T) {
	t.Parallel()
	w := newWorld(t, env.Sizes{})
	w.b.kill()
	w.b.clockOrigin = w.now
	w.b.start()
	w.run(timeout / 10)
	times := w.noteCampaigns(pb.MsgPreVote, w.b, w.c)

	lost := w.now
	w.a.kill()
	w.until("b campaigns", func() bool { return len(*times) > 0 })
	if got := (*times)[0] - lost; got > timeout/10 {
		t.Errorf("b campaigned after %s, want at most %s", got, timeout/10)
	}
}

// The disks were fast until the election, so only the running write shows the candidate how slow its own is.
func TestCandidateDoesNotCampaignAgainWhileItStoresItsTerm(t *testing.T) {
	t.Parallel()
	w := newWorld(t, env.Sizes{})
	campaigns := 0
	w.passes = func(from, to *host, r quorum.Received) bool {
		if is(r, pb.MsgPreVote) && from == w.b && to == w.c {
			campaigns++
		}
		return !is(r, pb.MsgPreVote) || from == w.b
	}
	w.b.diskTime = timeout * 9 / 10
	w.a.kill()
	w.until("b is active", w.b.node.Serving)
	if campaigns != 1 {
		t.Errorf("got %d campaigns, want 1", campaigns)
	}
}
