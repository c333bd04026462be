package quorum

import (
	"cmp"
	"time"

	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/caddylock/caddylock/internal/peer"
)

// With a quick disk, most of a round's cost is waking the followers and hearing their answers, although
// the majority needs only some of them. A follower that keeps answering after the commit is a reserve. The
// leader tells it that it may rest, and it then stores and acknowledges a millisecond of rounds at once.
//
// The leader still sends each round to all followers at once. Holding rounds back would save a little
// more, but then the only survivor of a disaster could lack grants that were answered. The leader also
// needs no timer: if the other followers fail, the reserve commits the round when its rest ends.
const (
	// A follower becomes a reserve once it has missed lateRounds more commits than it has helped with.
	// The number exceeds the rounds that pass during one rest.
	lateRounds = 32
	// luckyRounds is how many rounds in a row a reserve may help to commit and remain one, because a rest
	// can end at just the right moment.
	luckyRounds = 2
	// reserveTerm is how often all followers compete anew, because a reserve may have become the fastest.
	reserveTerm = time.Second
)

// mayRest is the context of an append to a reserve. Raft ignores that field, and so do earlier releases.
const mayRest = "r"

// restPays reports whether reserves should rest during the round that begins now. They should not if rounds
// are too rare to share a rest. With a slow disk they should not either, because a round is then faster
// the more disks compete for it. And a key that is handed over lies unused until the first answer.
func (e *Engine) restPays() bool {
	frequent := e.now.Since(e.lead.lastRoundAt) < cmp.Or(e.Env.Sizes.Rest, peer.RestTime)
	return frequent && e.raftLog.Quick() && !e.batcher.HandsOver()
}

// findReserves notes which followers have helped to commit the round that was just applied.
func (e *Engine) findReserves() {
	if l := e.lead; l.reservesUntil <= e.now {
		l.reservesUntil = e.now.Add(reserveTerm)
		for _, p := range e.peers {
			p.late = 0
		}
	}
	e.eachProgress(func(node, match uint64, _ bool) {
		switch p := e.peerWithID(node); {
		case p == nil:
		case match < e.raftLog.State().Index:
			p.late = min(p.late+1, cmp.Or(e.Env.Sizes.Late, lateRounds)+luckyRounds)
		default:
			p.late = max(p.late-1, 0)
		}
	})
}

// isReserve reports whether this node leads, and p may rest during the current round. No follower rests
// during a handoff, which may wait for it.
func (e *Engine) isReserve(p *peerState) bool {
	return e.lead != nil && e.lead.round.restPays && e.handoffs.current == nil &&
		p.late >= cmp.Or(e.Env.Sizes.Late, lateRounds)
}

// offerRest marks an append to a reserve. The append must have the newest entries, because a follower that
// is catching up should not rest.
func (e *Engine) offerRest(p *peerState, m *pb.Message) {
	if e.isReserve(p) && m.GetType() == pb.MsgApp && lastIndex(m) == e.raftLog.Last() {
		m.Context = []byte(mayRest)
	}
}
