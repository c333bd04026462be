package quorum

import (
	"cmp"

	"go.etcd.io/raft/v3"

	"github.com/caddylock/caddylock/lockcore"
)

// election times this node's campaigns. Raft would choose a random node after a random time. Here the
// heartbeats tell which voters lack a leader, and the best of them campaigns at once.
type election struct {
	// from is when the first voter may campaign, or 0 while no election is possible.
	from lockcore.Instant
	// at is when this node will.
	at lockcore.Instant
}

// postponeElection gives an election under way time to end.
func (e *Engine) postponeElection() { e.election.from = e.now.Add(e.timeout() / 2) }

func (e *Engine) evaluateElection() {
	if e.soft.RaftState == raft.StateFollower && e.soft.Lead != raft.None && !e.stillLeads(e.peerWithID(e.soft.Lead)) {
		_ = e.raft.ForgetLeader() // Until then the node ignores all candidates. It returns no errors.
		return
	}
	rank, possible := e.campaignRank()
	if !possible || e.soft.Lead != raft.None || e.stopping {
		if e.election.at = 0; e.soft.Lead != raft.None || e.election.from <= e.now {
			e.election.from = 0
		}
		return
	}
	e.election.from = cmp.Or(e.election.from, e.now)
	e.election.at = e.election.from + lockcore.Instant(rank)*lockcore.Instant(e.timeout()/4)
	if e.election.at <= e.now {
		e.postponeElection()
		_ = e.raft.Campaign() // It returns no errors.
	}
}

// stillLeads reports whether the leader is alive, and has not said that it has stepped down.
func (e *Engine) stillLeads(p *peerState) bool {
	return e.alive(p) && (p.status.Term < e.term || p.status.Leader == p.status.Node)
}
