package replication

import (
	"testing"

	"github.com/caddylock/caddylock/replication/oplog"
)

// follower is a standby that replies wait for, as far as the active node knows it.
type follower struct {
	*link
	stubLink
}

// addFollowers gives a node standbys that are in sync.
func addFollowers(n *Node, count int) []*follower {
	followers := make([]*follower, count)
	var links []*link
	for i := range followers {
		f := &follower{}
		f.link = &link{wire: &f.stubLink, standby: &standby{prompt: true, synced: true, shard: numShards}}
		followers[i], links = f, append(links, f.link)
	}
	n.standbys.Store(&links)
	return followers
}

func (f *follower) isSent(n *Node) bool { return len(n.feed(f.link, nil, 1<<20)) > 0 }

func (f *follower) acknowledge(n *Node) {
	f.standby.acked = f.standby.reader.Index
	n.endRound()
}

// Entries appended during a round wait for the slowest standby.
func TestEntriesAreSentInRounds(t *testing.T) {
	n := NewNode()
	both := addFollowers(n, 2)
	decide := func() { n.log.Append(&oplog.Entry{Kind: oplog.Released, Key: []byte("k"), Token: 1}) }
	for round := range 3 {
		decide()
		for i, f := range both {
			if !f.isSent(n) {
				t.Fatalf("round %d: standby %d got no entries", round, i)
			}
		}
		decide()
		both[0].acknowledge(n)
		for i, f := range both {
			if f.isSent(n) {
				t.Fatalf("round %d: standby %d got more entries before all had acknowledged", round, i)
			}
		}
		both[1].acknowledge(n)
	}
}

func TestRoundEndsWithoutLostStandby(t *testing.T) {
	n := NewNode()
	both := addFollowers(n, 2)
	n.log.Append(&oplog.Entry{Kind: oplog.Released, Key: []byte("k"), Token: 1})
	both[0].isSent(n)
	both[1].isSent(n)
	both[0].acknowledge(n)
	n.standbys.Store(&[]*link{both[0].link})
	n.endRound()
	n.log.Append(&oplog.Entry{Kind: oplog.Released, Key: []byte("k"), Token: 2})
	if !both[0].isSent(n) {
		t.Error("the remaining standby got no more entries")
	}
}

func TestRoundWaitsForMostOfExpectedBatch(t *testing.T) {
	var p pacing
	if !p.full(1) {
		t.Error("the very first request waits for others")
	}
	p.end(400, 1000)
	if p.full(401) || !p.full(1200) {
		t.Error("with 1000 entries expected, want 1 to wait and 800 to be sent")
	}
	p.end(1200, 1201)
	p.end(1201, 1202)
	if !p.full(1202) {
		t.Error("the only request waits for others")
	}
}
