package quorum

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/caddylock/caddylock/replication/internal/quorum/raftlog"
)

// member returns the member with the Raft ID, or nil.
func (e *Engine) member(node uint64) *raftlog.Member {
	members := e.raftLog.State().Members
	if i := slices.IndexFunc(members, func(m raftlog.Member) bool { return m.Node == node }); i >= 0 {
		return &members[i]
	}
	return nil
}

// voters returns the members that vote.
func (e *Engine) voters() []raftlog.Member {
	return slices.DeleteFunc(slices.Clone(e.raftLog.State().Members), func(m raftlog.Member) bool { return !m.Voter })
}

// majorityOf returns the size of a majority.
func majorityOf(voters []raftlog.Member) int { return len(voters)/2 + 1 }

// reachable counts the given voters that are alive and can write their journals.
func (e *Engine) reachable(voters []raftlog.Member) (count int) {
	for _, m := range voters {
		if p := e.peerWithID(m.Node); m.Node == e.raftLog.Identity().Node && !e.diskFailing() && !e.abstains() || e.alive(p) && !p.status.Failing {
			count++
		}
	}
	return count
}

// reachesMajority reports whether a majority of the given voters is reachable.
func (e *Engine) reachesMajority(voters []raftlog.Member) bool {
	return e.reachable(voters) >= majorityOf(voters)
}

// abandoned reports whether the quorum can never have a majority again, because too many voters have been
// replaced by other nodes at their addresses.
func (e *Engine) abandoned() bool {
	voters := e.voters()
	left := slices.DeleteFunc(slices.Clone(voters), func(m raftlog.Member) bool {
		p := e.peerAt(m.Address)
		return e.present(p) && p.status.Node != m.Node
	})
	return len(left) < majorityOf(voters)
}

// missingVoters returns the addresses of the other voters that do not count for a majority now.
func (e *Engine) missingVoters() (addrs []string) {
	for _, m := range e.voters() {
		if m.Node != e.raftLog.Identity().Node && e.reachable([]raftlog.Member{m}) == 0 {
			addrs = append(addrs, m.Address)
		}
	}
	slices.SortFunc(addrs, func(a, b string) int { return cmp.Compare(e.priority(a), e.priority(b)) })
	return addrs
}

// whyRemoved returns a message for the operator if a voter rejects this node as unlisted, and otherwise
// "". A voter accepts every member in its log, so the quorum has probably removed this node.
func (e *Engine) whyRemoved() string {
	for _, m := range e.voters() {
		if p := e.peerAt(m.Address); p != nil && p.disowns {
			return p.addr + " runs and does not list this node, so the quorum may serve without it; stop this node, or add it to the others' peers"
		}
	}
	return ""
}

// whyNoMajority returns why this node reaches no majority, or "" if it reaches one.
func (e *Engine) whyNoMajority() string {
	voters := e.voters()
	switch {
	case e.raftLog.Formed() && e.reachesMajority(voters) && !e.abstains():
		return ""
	case e.contradiction() != "":
		return e.contradiction()
	case !e.raftLog.Formed():
		return e.whyNotFounded()
	case e.whyRemoved() != "":
		return e.whyRemoved()
	}
	missing := e.missingVoters()
	if e.diskFailing() {
		missing = append(missing, "this node's journal")
	}
	return fmt.Sprintf("%d of %d voters are reachable, and %d are needed; missing: %s",
		e.reachable(voters), len(voters), majorityOf(voters), strings.Join(missing, ", "))
}
