package quorum

import (
	"cmp"
	"slices"
	"time"

	"go.etcd.io/raft/v3"
	"go.uber.org/zap"

	"github.com/caddylock/caddylock/lockcore"
)

// election schedules this node's campaigns. Raft alone would let a random node campaign after a random
// delay. Here the heartbeats show which voters have no leader, and the best of them campaigns at once.
type election struct {
	// possibleSince is when this node became able to campaign, or 0 while it is not.
	possibleSince lockcore.Instant
	// running reports whether a term or a campaign of this node has begun since it last knew a leader.
	// began is when the latest one did, and terms counts those terms.
	running bool
	began   lockcore.Instant
	terms   int
	// at is when this node campaigns, or 0.
	at lockcore.Instant
}

const (
	// electionSyncs is how many syncs in a row an election can take. The candidate stores its term and then
	// the voters store their votes, and each may have to finish another write first.
	electionSyncs = 4
	// maxDoublings gives an election enough time for electionSyncs on the slowest working disks.
	maxDoublings = 3
	// troubledTerms is the number of terms without a leader from which the node warns.
	troubledTerms = 3
)

// electionTime returns how long a running election is left to finish. A new campaign voids its votes, so too
// short a time would elect no leader. This node cannot see that only the others' disks are slow, or the links. So
// the time also doubles with each term that has brought no leader.
func (e *Engine) electionTime() time.Duration {
	doublings := min(max(e.election.terms-1, 0), maxDoublings)
	return (e.timeout()/2)<<doublings + electionSyncs*e.syncTime()
}

func (e *Engine) evaluateElection() {
	if e.soft.RaftState == raft.StateFollower && e.soft.Lead != raft.None && !e.stillLeads(e.peerWithID(e.soft.Lead)) {
		_ = e.raft.ForgetLeader() // Raft ignores candidates while it knows a leader. It returns no errors.
		return
	}
	if e.soft.Lead != raft.None {
		e.election = election{}
		return
	}
	rank, possible := e.campaignRank()
	if !possible || e.stopping {
		e.election.possibleSince, e.election.at = 0, 0
		return
	}
	if e.election.terms >= troubledTerms {
		e.Env.RepeatLog().Warn("elections keep failing because the votes do not arrive in time; check the voters' disks and the network between them",
			zap.String("event", "quorum-elections-failing"), zap.Int("elections", e.election.terms-1), zap.Duration("own_sync_time", e.raftLog.SyncTime()))
	}

	e.election.possibleSince = cmp.Or(e.election.possibleSince, e.now)
	from := e.election.possibleSince
	if e.election.running {
		from = max(from, e.election.began.Add(e.electionTime()))
	}
	// Each better voter gets the time to finish a write, store its term, and ask for this node's vote.
	headStart := e.timeout()/4 + 2*e.syncTime()
	e.election.at = from + lockcore.Instant(rank)*lockcore.Instant(headStart)
	if e.election.at <= e.now {
		e.election.running, e.election.began = true, e.now
		_ = e.raft.Campaign() // It returns no errors.
	}
}

// stillLeads reports whether the leader p is alive, and has not announced that it stepped down.
func (e *Engine) stillLeads(p *peerState) bool {
	return e.alive(p) && (p.status.Term < e.term || p.status.Leader == p.status.Node)
}

// campaignRank counts the voters that should campaign before this node, because they have a newer log, or
// an equal log and a higher priority. possible reports whether this node may campaign, and a majority of
// the voters has no leader. The result is valid only while this node knows no leader.
func (e *Engine) campaignRank() (rank int, possible bool) {
	self := e.member(e.raftLog.Identity().Node)
	if self == nil || !self.Voter || !e.raftLog.Writable() || e.diskFailing() || e.abstains() {
		return 0, false
	}
	leaderless := 1
	for _, m := range e.raftLog.State().Members {
		p := e.peerWithID(m.Node)
		if !m.Voter || !e.present(p) || p.status.Failing || p.status.Leader != 0 && p.status.Cluster == e.raftLog.Identity().Cluster {
			continue
		}
		leaderless++
		if !p.Heartbeat().Stopping && cmp.Or(e.compareLogs(p), e.comparePriority(p)) > 0 {
			rank++
		}
	}
	return rank, leaderless >= majorityOf(e.voters())
}

// compareLogs returns a positive number if the peer's log is ahead of this node's, and 0 if both end at
// the same entry. A log of another cluster counts as behind.
func (e *Engine) compareLogs(p *peerState) int {
	if p.status.Cluster != e.raftLog.Identity().Cluster {
		return -1
	}
	return cmp.Or(cmp.Compare(p.status.LastTerm, e.raftLog.LastTerm()), cmp.Compare(p.status.LastIndex, e.raftLog.Last()))
}

// comparePriority returns a positive number if the peer has a higher priority than this node. If their
// peers lists differ, it compares the addresses, because each node might come first in its own list.
// A node that clients cannot reach ranks last, and before it one with other rules than the last leader.
func (e *Engine) comparePriority(p *peerState) int {
	rules := e.compareRules(p)
	switch h := p.Heartbeat(); {
	case h.Unreachable && !e.view.unreachable:
		return -1
	case !h.Unreachable && e.view.unreachable:
		return 1
	case rules != 0:
		return rules
	case !slices.Equal(h.Peers, e.config.Peers):
		return cmp.Compare(e.config.Advertise, p.addr)
	}
	return e.priority(e.config.Advertise) - e.priority(p.addr)
}

// compareRules returns a positive number if the peer has the last leader's access rules and this node
// has not. It uses only what the nodes announce, so that all voters find the same order, and one of them
// campaigns at once.
func (e *Engine) compareRules(p *peerState) int {
	switch own := e.hasOtherRules(); {
	case p.status.OtherRules == own:
		return 0
	case own:
		return 1
	}
	return -1
}

// hasOtherRules reports whether this node and the leader that it followed last had different access
// rules. The node may then have missed a change, and would let a removed client in again.
func (e *Engine) hasOtherRules() bool {
	return e.view.predecessor != nil && e.view.predecessor.Heartbeat().OtherRules
}
