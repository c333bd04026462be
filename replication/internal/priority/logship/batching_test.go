package logship

import (
	"testing"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/test/nodetest"
)

// Entries appended during a round wait for the slowest standby.
func TestEntriesAreSentInRounds(t *testing.T) {
	n := newActiveNode()
	both := []*Link{n.addStandby("a"), n.addStandby("b")}
	for round := range 3 {
		n.decide()
		for i, f := range both {
			if len(n.pull(f)) == 0 {
				t.Fatalf("round %d: standby %d got no entries", round, i)
			}
		}
		n.decide()
		n.acknowledge(both[0])
		for i, f := range both {
			if len(n.pull(f)) > 0 {
				t.Fatalf("round %d: standby %d got more entries before all had acknowledged", round, i)
			}
		}
		n.acknowledge(both[1])
	}
}

func TestRoundEndsWithoutLostStandby(t *testing.T) {
	n := newActiveNode()
	both := []*Link{n.addStandby("a"), n.addStandby("b")}
	n.decide()
	n.pull(both[0])
	n.pull(both[1])
	n.acknowledge(both[0])
	n.sender.Drop(both[1])
	n.decide()
	if len(n.pull(both[0])) == 0 {
		t.Error("the remaining standby got no more entries")
	}
}

func TestRoundWaitsForMostOfExpectedBatch(t *testing.T) {
	n := newActiveNode()
	l, p := n.addStandby("a"), &n.sender.batching
	// round sends the entries up to sent, and ends when the log has grown to last.
	round := func(sent, last uint64) {
		for n.sender.log.Last() < sent {
			n.decide()
		}
		n.pull(l)
		for n.sender.log.Last() < last {
			n.decide()
		}
		n.acknowledge(l)
	}
	if !p.batchFull(1) {
		t.Error("the very first request waits for others")
	}
	round(400, 1000)
	if p.batchFull(401) || !p.batchFull(1200) {
		t.Error("with 1000 entries expected, want 1 to wait and 800 to be sent")
	}
	round(1200, 1201)
	round(1201, 1202)
	if !p.batchFull(1202) {
		t.Error("the only request waits for others")
	}
}

// A handover would otherwise take two rounds: one for the last holder's new place, and one for the release.
func TestOnlyAWaitingReplyStartsARoundAtOnce(t *testing.T) {
	n := newActiveNode()
	l := n.addStandby("a")
	sends := &l.Conn.(*nodetest.Link).Sends
	request := func(e lockcore.Effect) {
		e.Key, e.Acquire, e.Owner = []byte("k"), 1, &lockcore.Owner{Client: "worker"}
		effects := []lockcore.Effect{e}
		entries, count := oplog.AppendEffects(nil, effects)
		if _, mustSend := n.sender.Record(effects, oplog.Encoded{Bytes: entries, Count: count}, true); mustSend {
			n.sender.Flush()
		}
	}
	wantRound := func(after string, want bool) {
		t.Helper()
		if got := sends.Swap(0) > 0; got != want {
			t.Errorf("after %s: got a round at once: %t, want %t", after, got, want)
		}
	}
	waiter := lockcore.Effect{Kind: lockcore.Queued}
	release := lockcore.Effect{Kind: lockcore.Released, Token: 1, Conn: "a client"}

	request(waiter)
	wantRound("a new waiter", false)
	request(release)
	wantRound("a release", true)

	n.pull(l)
	request(waiter)
	n.acknowledge(l)
	wantRound("a round during which a waiter came", false)
	request(lockcore.Effect{Kind: lockcore.Queried, Conn: "a client"})
	wantRound("a query that shows this waiter", true)

	n.pull(l)
	request(release)
	wantRound("a release during a round", false)
	n.acknowledge(l)
	wantRound("the end of that round", true)
}
