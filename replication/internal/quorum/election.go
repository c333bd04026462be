package quorum

import (
	"cmp"
	"slices"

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

// campaignRank counts the voters that should campaign before this node. It reports whether this node may
// campaign, and a majority is without a leader. Call it only while this node knows none.
func (e *Engine) campaignRank() (rank int, possible bool) {
	self := e.member(e.raftLog.Identity().Node)
	if self == nil || !self.Voter || !e.raftLog.Writable() || e.diskFailing() || e.moved() {
		return 0, false
	}
	leaderless := 1
	for _, m := range e.raftLog.State().Members {
		p := e.peerWithID(m.Node)
		if !m.Voter || !e.present(p) || p.status.Failing || p.status.Leader != 0 && p.status.Cluster == e.raftLog.Identity().Cluster {
			continue
		}
		leaderless++
		if !p.heartbeat.Stopping && cmp.Or(e.compareLogs(p), e.comparePriority(p)) > 0 {
			rank++
		}
	}
	return rank, leaderless >= majorityOf(e.voters())
}

// compareLogs returns a positive number if the peer's log is ahead of this node's.
func (e *Engine) compareLogs(p *peerState) int {
	if p.status.Cluster != e.raftLog.Identity().Cluster {
		return -1
	}
	return cmp.Or(cmp.Compare(p.status.LastTerm, e.raftLog.LastTerm()), cmp.Compare(p.status.LastIndex, e.raftLog.Last()))
}

// comparePriority returns a positive number if the peer precedes this node. With different lists each
// may come first in its own, so the addresses decide.
func (e *Engine) comparePriority(p *peerState) int {
	if !slices.Equal(p.heartbeat.Peers, e.config.Peers) {
		return cmp.Compare(e.config.Advertise, p.addr)
	}
	return e.priority(e.config.Advertise) - e.priority(p.addr)
}
