package quorum

import (
	"slices"

	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/caddylock/caddylock/replication/config"
	"github.com/caddylock/caddylock/replication/internal/quorum/raftlog"
)

// NextChange returns the next step from the members towards the peers list, or the zero member if
// there is none.
func (r *Roster) NextChange(inSync func(*Peer) bool) (pb.ConfChangeType, raftlog.Member) {
	for _, m := range r.Log.State().Members {
		if p := r.PeerAt(m.Address); r.mayJoin(p) && p.Status.Node != m.Node {
			return pb.ConfChangeRemoveNode, m // Its successor at the address shows that it is gone.
		}
	}
	if !r.ListAgreed() {
		return 0, raftlog.Member{}
	}
	for _, p := range r.Listed() {
		switch m := r.Member(p.Status.Node); {
		case !r.mayJoin(p):
		case m == nil && p.Status.Members == nil: // A removed node first takes a new ID.
			return pb.ConfChangeAddLearnerNode, raftlog.Member{Node: p.Status.Node, Address: p.Addr}
		case m != nil && !m.Voter && inSync(p):
			return pb.ConfChangeAddNode, *m
		}
	}
	return pb.ConfChangeRemoveNode, r.nextToRemove()
}

// nextToRemove returns an unlisted member, or the zero member. A reachable voter goes last, and only
// once all listed nodes vote, so that no step leaves the quorum weaker than it must.
func (r *Roster) nextToRemove() (next raftlog.Member) {
	voters := r.Voters()
	allVote := !slices.ContainsFunc(r.Config.Peers, func(addr string) bool { return !slices.Contains(AddressesOf(voters), addr) })
	for _, m := range r.Log.State().Members {
		switch {
		case slices.Contains(r.Config.Peers, m.Address):
		case !m.Voter || r.Reachable([]raftlog.Member{m}) == 0:
			return m
		case allVote && r.ReachesMajority(slices.DeleteFunc(r.Voters(), func(v raftlog.Member) bool { return v == m })):
			next = m
		}
	}
	return next
}

// mayJoin reports whether a peer is there, and belongs to no other cluster.
func (r *Roster) mayJoin(p *Peer) bool {
	return r.Present(p) && p.Mode.InQuorum && p.Status.Node != 0 && (p.Status.Cluster == 0 || p.Status.Cluster == r.Log.Identity().Cluster)
}

// ListAgreed reports whether the members should follow this node's peers list. A majority of the
// voters must have it, or else one node's mistake could remove voters, and two leaders could undo each
// other's changes. A node cannot have a list that omits it, so all nodes of the list are enough too.
func (r *Roster) ListAgreed() bool {
	voters, agreeing := r.Voters(), 0
	for _, m := range voters {
		if m.Node == r.Log.Identity().Node || r.HasSameList(r.PeerWithID(m.Node)) {
			agreeing++
		}
	}
	return agreeing >= MajorityOf(voters) || r.listUnanimous()
}

func (r *Roster) listUnanimous() bool {
	return len(r.Config.Peers) >= config.MinQuorumPeers && !slices.ContainsFunc(r.Listed(), func(p *Peer) bool { return !r.HasSameList(p) })
}

// HasSameList reports whether a peer is alive, and lists the same nodes as this one.
func (r *Roster) HasSameList(p *Peer) bool {
	return r.Alive(p) && len(Difference(p.Heartbeat.Peers, r.Config.Peers)) == 0
}

// Replaces reports whether a peer has an agreed list that omits this node. Only a node with that list
// can change the members, so it should lead.
func (r *Roster) Replaces(p *Peer) bool {
	return r.Present(p) && p.Status.ListAgreed && !slices.Contains(p.Heartbeat.Peers, r.Config.Advertise) && !r.listUnanimous()
}

// Difference returns the addresses that only one of the lists has.
func Difference(a, b []string) []string {
	return slices.DeleteFunc(slices.Concat(a, b), func(addr string) bool { return slices.Contains(a, addr) && slices.Contains(b, addr) })
}

// AddressesOf returns the addresses of the members.
func AddressesOf(members []raftlog.Member) (addrs []string) {
	for _, m := range members {
		addrs = append(addrs, m.Address)
	}
	return addrs
}
