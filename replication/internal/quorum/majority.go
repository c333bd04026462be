package quorum

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/caddylock/caddylock/replication/internal/quorum/raftlog"
)

// Member returns the member with the Raft ID, or nil.
func (r *Roster) Member(node uint64) *raftlog.Member {
	members := r.Log.State().Members
	if i := slices.IndexFunc(members, func(m raftlog.Member) bool { return m.Node == node }); i >= 0 {
		return &members[i]
	}
	return nil
}

// Voters returns the members that vote.
func (r *Roster) Voters() []raftlog.Member {
	return slices.DeleteFunc(slices.Clone(r.Log.State().Members), func(m raftlog.Member) bool { return !m.Voter })
}

// MajorityOf returns the size of a majority.
func MajorityOf(voters []raftlog.Member) int { return len(voters)/2 + 1 }

// Reachable counts the given voters that are alive and can write their journals.
func (r *Roster) Reachable(voters []raftlog.Member) (count int) {
	for _, m := range voters {
		if p := r.PeerWithID(m.Node); m.Node == r.Log.Identity().Node && !r.Failing() && !r.Moved() || r.Alive(p) && !p.Status.Failing {
			count++
		}
	}
	return count
}

// ReachesMajority reports whether a majority of the given voters is reachable.
func (r *Roster) ReachesMajority(voters []raftlog.Member) bool {
	return r.Reachable(voters) >= MajorityOf(voters)
}

// Abandoned reports whether the quorum can have no majority again, because other nodes answer at the
// addresses of too many voters.
func (r *Roster) Abandoned() bool {
	voters := r.Voters()
	left := slices.DeleteFunc(slices.Clone(voters), func(m raftlog.Member) bool {
		p := r.PeerAt(m.Address)
		return r.Present(p) && p.Status.Node != m.Node
	})
	return len(left) < MajorityOf(voters)
}

// MissingVoters returns the addresses of the other voters that do not count for a majority now.
func (r *Roster) MissingVoters() (addrs []string) {
	for _, m := range r.Voters() {
		if m.Node != r.Log.Identity().Node && r.Reachable([]raftlog.Member{m}) == 0 {
			addrs = append(addrs, m.Address)
		}
	}
	slices.SortFunc(addrs, func(a, b string) int { return cmp.Compare(r.Priority(a), r.Priority(b)) })
	return addrs
}

// Removal says which voter runs without this node and what to do, or returns "". A voter keeps its
// links to all members of its log, so this node was probably removed.
func (r *Roster) Removal() string {
	for _, m := range r.Voters() {
		if p := r.PeerAt(m.Address); p != nil && p.Disowns {
			return p.Addr + " runs and does not list this node, so the quorum may serve without it; stop this node, or add it to the others' peers"
		}
	}
	return ""
}

// WhyNoMajority returns "" if this node reaches a majority.
func (r *Roster) WhyNoMajority() string {
	voters := r.Voters()
	switch {
	case r.Log.Formed() && r.ReachesMajority(voters) && !r.Moved():
		return ""
	case r.Contradiction() != "":
		return r.Contradiction()
	case !r.Log.Formed():
		return r.WhyNotFounded()
	case r.Removal() != "":
		return r.Removal()
	}
	missing := r.MissingVoters()
	if r.Failing() {
		missing = append(missing, "this node's journal")
	}
	return fmt.Sprintf("%d of %d voters are reachable, and %d are needed; missing: %s",
		r.Reachable(voters), len(voters), MajorityOf(voters), strings.Join(missing, ", "))
}

// CompareLogs returns a positive number if the peer's log is ahead of this node's.
func (r *Roster) CompareLogs(p *Peer) int {
	if p.Status.Cluster != r.Log.Identity().Cluster {
		return -1
	}
	return cmp.Or(cmp.Compare(p.Status.LastTerm, r.Log.LastTerm()), cmp.Compare(p.Status.LastIndex, r.Log.Last()))
}

// Rank counts the voters that should campaign before this node. It reports whether this node may
// campaign, and a majority is without a leader. Call it only while this node knows none.
func (r *Roster) Rank() (rank int, possible bool) {
	self := r.Member(r.Log.Identity().Node)
	if self == nil || !self.Voter || !r.Log.Writable() || r.Failing() || r.Moved() {
		return 0, false
	}
	leaderless := 1
	for _, m := range r.Log.State().Members {
		p := r.PeerWithID(m.Node)
		if !m.Voter || !r.Present(p) || p.Status.Failing || p.Status.Leader != 0 && p.Status.Cluster == r.Log.Identity().Cluster {
			continue
		}
		leaderless++
		if !p.Heartbeat.Stopping && cmp.Or(r.CompareLogs(p), r.comparePriority(p)) > 0 {
			rank++
		}
	}
	return rank, leaderless >= MajorityOf(r.Voters())
}

// comparePriority returns a positive number if the peer precedes this node. With different lists each
// may come first in its own, so the addresses decide.
func (r *Roster) comparePriority(p *Peer) int {
	if !slices.Equal(p.Heartbeat.Peers, r.Config.Peers) {
		return cmp.Compare(r.Config.Advertise, p.Addr)
	}
	return r.Priority(r.Config.Advertise) - r.Priority(p.Addr)
}
