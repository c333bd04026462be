package quorum

import (
	"slices"

	pb "go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"

	"github.com/caddylock/caddylock/replication/config"
	"github.com/caddylock/caddylock/replication/internal/quorum/raftlog"
)

// evaluateMembers lets the leader propose the next change that brings the members closer to the peers
// list. Only one change is in flight at a time.
func (e *Engine) evaluateMembers() {
	if e.lead == nil || !e.lead.serving || e.lead.changingMembers || e.handoffs.current != nil {
		return
	}
	kind, m := e.nextChange()
	if m.Node == 0 || e.raft.ProposeConfChange(&pb.ConfChange{Type: kind.Enum(), NodeId: new(m.Node), Context: []byte(m.Address)}) != nil {
		return
	}
	e.lead.changingMembers = true
	switch log, peer := e.Env.Log(), zap.String("peer", m.Address); kind {
	case pb.ConfChangeAddLearnerNode:
		log.Info("adding a node to the quorum: it votes once it has caught up", zap.String("event", "member-added"), peer)
	case pb.ConfChangeAddNode:
		log.Info("a node has caught up and becomes a voter", zap.String("event", "member-promoted"), peer)
	default:
		log.Info("removing a node from the quorum: it is unlisted, or has lost its log", zap.String("event", "member-removed"), peer)
	}
}

func (e *Engine) membersChanged() {
	if e.unsettled = true; e.lead != nil {
		e.lead.changingMembers = false
	}
	e.configureTransport()
}

// nextChange returns the next change that brings the members closer to the peers list. The member is zero
// if no change is possible now.
//
// The leader removes a member when another Raft ID answers at its address, and adds the new ID as a learner.
// A node whose log belongs to another address announces no ID.
func (e *Engine) nextChange() (pb.ConfChangeType, raftlog.Member) {
	for _, m := range e.raftLog.State().Members {
		if p := e.peerAt(m.Address); e.mayJoin(p) && p.status.Node != m.Node {
			return pb.ConfChangeRemoveNode, m // Another node answers at its address, so it is gone.
		}
	}
	if !e.listAgreed() {
		return 0, raftlog.Member{}
	}
	for _, p := range e.listed() {
		switch m := e.member(p.status.Node); {
		case !e.mayJoin(p):
		case m == nil && p.status.Members == nil: // A removed node must take a new ID first.
			return pb.ConfChangeAddLearnerNode, raftlog.Member{Node: p.status.Node, Address: p.addr}
		case m != nil && !m.Voter && e.inSync(p):
			return pb.ConfChangeAddNode, *m
		}
	}
	return pb.ConfChangeRemoveNode, e.nextToRemove()
}

// nextToRemove returns the next unlisted member to remove, or the zero member. Learners and unreachable
// voters come first. A reachable voter is removed only once all listed nodes vote and a majority remains
// reachable without it, so that no step weakens the quorum needlessly.
func (e *Engine) nextToRemove() (next raftlog.Member) {
	voters := e.voters()
	allVote := !slices.ContainsFunc(e.config.Peers, func(addr string) bool { return !slices.Contains(addressesOf(voters), addr) })
	for _, m := range e.raftLog.State().Members {
		switch {
		case slices.Contains(e.config.Peers, m.Address):
		case !m.Voter || e.reachable([]raftlog.Member{m}) == 0:
			return m
		case allVote && e.reachesMajority(slices.DeleteFunc(e.voters(), func(v raftlog.Member) bool { return v == m })):
			next = m
		}
	}
	return next
}

// mayJoin reports whether a peer is present, runs a quorum, has a Raft ID, and belongs to no other
// cluster.
func (e *Engine) mayJoin(p *peerState) bool {
	return e.present(p) && p.mode.InQuorum && p.status.Node != 0 && (p.status.Cluster == 0 || p.status.Cluster == e.raftLog.Identity().Cluster)
}

// listAgreed reports whether the members should follow this node's peers list. That needs a majority of
// the voters with the same list. Otherwise one misconfigured node could remove voters, and two leaders
// could undo each other's changes. It is also enough that all listed nodes have the list, because the
// voters that it omits cannot be configured with it.
func (e *Engine) listAgreed() bool {
	voters, agreeing := e.voters(), 0
	for _, m := range voters {
		if m.Node == e.raftLog.Identity().Node || e.hasSameList(e.peerWithID(m.Node)) {
			agreeing++
		}
	}
	return agreeing >= majorityOf(voters) || e.listUnanimous()
}

func (e *Engine) listUnanimous() bool {
	return len(e.config.Peers) >= config.MinQuorumPeers && !slices.ContainsFunc(e.listed(), func(p *peerState) bool { return !e.hasSameList(p) })
}

// hasSameList reports whether a peer is alive, and lists the same nodes as this one.
func (e *Engine) hasSameList(p *peerState) bool {
	return e.alive(p) && len(difference(p.Heartbeat().Peers, e.config.Peers)) == 0
}

// replaces reports whether a peer has an agreed peers list that omits this node. The leader then hands off
// to that peer, because only a leader with the new list can change the members.
func (e *Engine) replaces(p *peerState) bool {
	return e.present(p) && p.status.ListAgreed && !slices.Contains(p.Heartbeat().Peers, e.config.Advertise) && !e.listUnanimous()
}

// difference returns the addresses that only one of the lists has.
func difference(a, b []string) []string {
	return slices.DeleteFunc(slices.Concat(a, b), func(addr string) bool { return slices.Contains(a, addr) && slices.Contains(b, addr) })
}

// addressesOf returns the addresses of the members.
func addressesOf(members []raftlog.Member) (addrs []string) {
	for _, m := range members {
		addrs = append(addrs, m.Address)
	}
	return addrs
}
