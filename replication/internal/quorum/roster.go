package quorum

import (
	"fmt"
	"slices"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/config"
	"github.com/caddylock/caddylock/replication/internal/engine"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/internal/quorum/raftlog"
	"github.com/caddylock/caddylock/replication/role"
)

// Roster is one node's view of its cluster.
type Roster struct {
	// Options returns the current options.
	Options func() *config.Options
	Config  config.Cluster
	Log     *raftlog.Log
	// InDoubt reports whether this node has lost data, and must not found a cluster without it.
	InDoubt bool
	// Now is the time of the current event.
	Now lockcore.Instant
	// Peers are the other nodes of the list and of the log, sorted by address.
	Peers []*Peer
}

// Peer is another node.
type Peer struct {
	Addr string
	// Link is nil while there is none, and DialErr then says why.
	Link    *Link
	DialErr error
	// Disowns reports whether it has rejected the last dial, because it does not list this node.
	Disowns bool
	// Heard is the time of its last frame. Refused reports whether its process is known to be gone.
	Heard   lockcore.Instant
	Refused bool
	// Dead reports whether its death was logged.
	Dead bool

	// These come from its last heartbeat. Heartbeat is nil before the first, and Status is zero unless
	// the peer runs quorum replication.
	Heartbeat *role.Heartbeat
	Mode      engine.ModeMessage
	Status    Status
	InDoubt   bool

	// SyncedSince is when it caught up with this leader, or 0 if it has not. LastSynced is when it was
	// last seen in sync.
	SyncedSince, LastSynced lockcore.Instant
	Crashes                 role.Crashes
}

// Greeted reports whether the last heartbeat is from the process at the other end of the link.
func (p *Peer) Greeted() bool { return p.Link != nil && p.Link.Greeted }

// ClaimsActive reports whether the peer said that it decides, in either engine.
func (p *Peer) ClaimsActive() bool {
	return p.Heartbeat.Role == role.Active || p.Heartbeat.Role == role.HandingOff
}

// Status goes with every heartbeat. The JSON names are part of the peer protocol.
type Status struct {
	Cluster uint64 `json:"Cluster"`
	// Node is 0 while the sender must not use its ID.
	Node uint64 `json:"Node"`
	Term uint64 `json:"Term"`
	// Leader is the ID of the node that the sender takes for the leader, or 0.
	Leader uint64 `json:"Leader"`
	// LastIndex and LastTerm identify its last entry.
	LastIndex uint64 `json:"LastIndex"`
	LastTerm  uint64 `json:"LastTerm"`
	// Generation is the greatest one that it knows.
	Generation uint64 `json:"Generation"`
	// Failing reports whether it cannot write its journal.
	Failing bool `json:"Failing,omitempty"`
	// Memory is the bytes that it has for locks; 0 means no limit.
	Memory int64 `json:"Memory,omitempty"`
	// Origin is the position of its copy, and Founded the voters of the founding that it knows. Both
	// are sent only until the cluster is formed.
	Origin  oplog.Position `json:"Origin,omitzero"`
	Founded []uint64       `json:"Founded,omitempty"`
	// Members are the IDs of the members that it knows, once the cluster is formed. ListAgreed is its
	// [Roster.ListAgreed]. Earlier releases send neither.
	Members    []uint64 `json:"Members,omitempty"`
	ListAgreed bool     `json:"ListAgreed,omitempty"`
}

// OwnStatus describes this node's log. The caller adds what Raft and the ledger know.
func (r *Roster) OwnStatus() *Status {
	id, state := r.Log.Identity(), r.Log.State()
	s := &Status{
		Cluster: id.Cluster, Node: id.Node, LastIndex: r.Log.Last(), LastTerm: r.Log.LastTerm(),
		Generation: state.Generation, Failing: r.Failing(),
	}
	var members []uint64
	for _, m := range state.Members {
		members = append(members, m.Node)
	}
	switch {
	case r.Moved():
		s.Node = 0
	case r.Log.Formed():
		s.Members, s.ListAgreed = members, r.ListAgreed()
	default:
		s.Origin, s.Founded = state.Origin, members
	}
	return s
}

// Timeout returns the failure timeout.
func (r *Roster) Timeout() time.Duration { return r.Options().FailureTimeout }

// Alive reports whether a peer was heard within the failure timeout. p may be nil.
func (r *Roster) Alive(p *Peer) bool {
	return p != nil && p.Heartbeat != nil && !p.Refused && r.Now.Since(p.Heard) < r.Timeout()
}

// Present reports whether a peer is alive and has described itself on the current link.
func (r *Roster) Present(p *Peer) bool { return r.Alive(p) && p.Greeted() }

// PeerAt returns the peer with the address, or nil.
func (r *Roster) PeerAt(addr string) *Peer {
	for _, p := range r.Peers {
		if p.Addr == addr {
			return p
		}
	}
	return nil
}

// PeerWithID returns the peer whose last heartbeat had the Raft ID, or nil.
func (r *Roster) PeerWithID(node uint64) *Peer {
	for _, p := range r.Peers {
		if p.Status.Node == node && node != 0 {
			return p
		}
	}
	return nil
}

// Listed returns the other nodes of the peers list, by priority.
func (r *Roster) Listed() (peers []*Peer) {
	for _, addr := range r.Config.Peers {
		if p := r.PeerAt(addr); p != nil {
			peers = append(peers, p)
		}
	}
	return peers
}

// ByPriority returns all peers, with the unlisted members last.
func (r *Roster) ByPriority() []*Peer {
	return slices.SortedStableFunc(slices.Values(r.Peers), func(a, b *Peer) int { return r.Priority(a.Addr) - r.Priority(b.Addr) })
}

// Priority returns a node's place in the peers list. Unlisted nodes come last.
func (r *Roster) Priority(addr string) int {
	if i := slices.Index(r.Config.Peers, addr); i >= 0 {
		return i
	}
	return len(r.Config.Peers)
}

// HeartbeatInterval is short enough for the peer with the shortest failure timeout.
func (r *Roster) HeartbeatInterval() time.Duration {
	interval := r.Options().Heartbeat
	for _, p := range r.Peers {
		if p.Greeted() && p.Heartbeat.Timeout > 0 {
			interval = min(interval, max(p.Heartbeat.Timeout/2, 5*time.Millisecond))
		}
	}
	return interval
}

// Failing reports whether the journal returns errors, or hangs.
func (r *Roster) Failing() bool { return r.Log.Err() != nil || r.Log.WritingFor() > r.Timeout() }

// Trouble returns a live peer's most important problem, or "".
func (r *Roster) Trouble(p *Peer) string {
	switch {
	case !p.Mode.InQuorum && r.Log.Formed() && p.ClaimsActive():
		return "it grants locks outside the quorum, so keys can have two holders; stop it, and give it 'replication quorum'"
	case !p.Mode.InQuorum && r.Log.Formed():
		return "it does not run replication quorum, so it does not vote and could become active alone; give it 'replication quorum'"
	case p.Mode.InQuorum && p.Status.Node == 0:
		return "its log belongs to another address, so it does not vote"
	case p.Status.Failing:
		return "it cannot write its journal, so it does not count for the majority"
	case !slices.Equal(p.Heartbeat.Peers, r.Config.Peers):
		return fmt.Sprintf("the peers lists differ: this node has %v, the peer has %v", r.Config.Peers, p.Heartbeat.Peers)
	}
	return ""
}
