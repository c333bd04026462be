package roster

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/caddylock/caddylock/replication/config"
	"github.com/caddylock/caddylock/replication/raftlog"
)

// NextChange returns the zero member if there is nothing to do. Nodes are added before others are
// removed, so that the cluster never has fewer voters than it must.
func (r *Roster) NextChange(inSync func(*Peer) bool) (pb.ConfChangeType, raftlog.Member) {
	members, agreed := r.Log.State().Members, r.listAgreed()
	for _, m := range members {
		if p := r.PeerAt(m.Address); r.mayJoin(p) && p.Status.Node != m.Node {
			return pb.ConfChangeRemoveNode, m // Its successor at the address shows that it is gone.
		}
	}
	for _, p := range r.Listed() {
		switch m := r.Member(p.Status.Node); {
		case !agreed || !r.mayJoin(p):
		case m == nil:
			return pb.ConfChangeAddLearnerNode, raftlog.Member{Node: p.Status.Node, Address: p.Addr}
		case !m.Voter && inSync(p):
			return pb.ConfChangeAddNode, *m
		}
	}
	for _, m := range members {
		if agreed && !slices.Contains(r.Config.Peers, m.Address) && (!m.Voter || r.ReachesMajority(r.votersWithout(m.Address))) {
			return pb.ConfChangeRemoveNode, m
		}
	}
	return 0, raftlog.Member{}
}

// mayJoin reports whether a peer is there, and belongs to no other cluster.
func (r *Roster) mayJoin(p *Peer) bool {
	return r.Present(p) && p.Mode.InQuorum && p.Status.Node != 0 && (p.Status.Cluster == 0 || p.Status.Cluster == r.Log.Identity().Cluster)
}

// listAgreed reports whether a majority lists the same nodes as this one. Otherwise two leaders could
// undo each other's changes.
func (r *Roster) listAgreed() bool {
	voters, agreeing := r.Voters(), 1
	for _, m := range voters {
		if p := r.PeerWithID(m.Node); r.Alive(p) && len(Difference(p.Heartbeat.Peers, r.Config.Peers)) == 0 {
			agreeing++
		}
	}
	return agreeing >= MajorityOf(voters)
}

func (r *Roster) votersWithout(addr string) []raftlog.Member {
	return slices.DeleteFunc(r.Voters(), func(m raftlog.Member) bool { return m.Address == addr })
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

// CheckConfig returns an error if the node cannot go on with a configuration.
func (r *Roster) CheckConfig(cfg config.Cluster, o *config.Options) error {
	switch {
	case !r.Log.Formed() && !o.Quorum:
		return nil
	case len(cfg.Peers) < 2:
		return errors.New("this node belongs to a quorum, and could grant the same keys alone; first change replication on all nodes, then remove the peers")
	case cfg.Advertise != r.Config.Advertise:
		return fmt.Errorf("this node belongs to a quorum as %s; to change its address, add it as a new node and remove the old one", r.Config.Advertise)
	case !r.Log.Formed() || len(Difference(cfg.Peers, AddressesOf(r.Log.State().Members))) == 0:
		return nil
	}
	changed := Difference(r.Config.Peers, cfg.Peers)
	if len(changed) > 1 {
		return fmt.Errorf("peers changes %d nodes at once (%s); with replication quorum, add or remove one node per reload",
			len(changed), strings.Join(changed, ", "))
	}
	rest := slices.DeleteFunc(r.Voters(), func(m raftlog.Member) bool { return !slices.Contains(cfg.Peers, m.Address) })
	if len(changed) == 1 && len(rest) < len(r.Voters()) && !r.ReachesMajority(rest) {
		return fmt.Errorf("this peers list would lose the majority: only %d of the remaining %d voters are reachable; bring back or remove %s first",
			r.Reachable(rest), len(rest), strings.Join(r.MissingVoters(), ", "))
	}
	return nil
}
