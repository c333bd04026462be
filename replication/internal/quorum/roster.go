package quorum

import (
	"fmt"
	"slices"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/engine"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/role"
)

// peerState is another node.
type peerState struct {
	addr string
	// link is nil while there is none, and DialErr then says why.
	link    *link
	dialErr error
	// disowns reports whether it has rejected the last dial, because it does not list this node.
	disowns bool
	// heard is the time of its last frame. Refused reports whether its process is known to be gone.
	heard   lockcore.Instant
	refused bool
	// dead reports whether its death was logged.
	dead bool

	// These come from its last heartbeat. Heartbeat is nil before the first, and Status is zero unless
	// the peer runs quorum replication.
	heartbeat *role.Heartbeat
	mode      engine.ModeMessage
	status    raftStatus
	inDoubt   bool

	// syncedSince is when it caught up with this leader, or 0 if it has not. LastSynced is when it was
	// last seen in sync.
	syncedSince, lastSynced lockcore.Instant
	crashes                 role.Crashes
}

// greeted reports whether the last heartbeat is from the process at the other end of the link.
func (p *peerState) greeted() bool { return p.link != nil && p.link.greeted }

// claimsActive reports whether the peer said that it decides, in either engine.
func (p *peerState) claimsActive() bool {
	return p.heartbeat.Role == role.Active || p.heartbeat.Role == role.HandingOff
}

// raftStatus goes with every heartbeat. The JSON names are part of the peer protocol.
type raftStatus struct {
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

// ownStatus describes this node's log. The caller adds what Raft and the ledger know.
func (e *Engine) ownStatus() *raftStatus {
	id, state := e.raftLog.Identity(), e.raftLog.State()
	s := &raftStatus{
		Cluster: id.Cluster, Node: id.Node, LastIndex: e.raftLog.Last(), LastTerm: e.raftLog.LastTerm(),
		Generation: state.Generation, Failing: e.diskFailing(),
	}
	var members []uint64
	for _, m := range state.Members {
		members = append(members, m.Node)
	}
	switch {
	case e.moved():
		s.Node = 0
	case e.raftLog.Formed():
		s.Members, s.ListAgreed = members, e.listAgreed()
	default:
		s.Origin, s.Founded = state.Origin, members
	}
	return s
}

// timeout returns the failure timeout.
func (e *Engine) timeout() time.Duration { return e.Env.Options().FailureTimeout }

// alive reports whether a peer was heard within the failure timeout. p may be nil.
func (e *Engine) alive(p *peerState) bool {
	return p != nil && p.heartbeat != nil && !p.refused && e.now.Since(p.heard) < e.timeout()
}

// present reports whether a peer is alive and has described itself on the current link.
func (e *Engine) present(p *peerState) bool { return e.alive(p) && p.greeted() }

// peerAt returns the peer with the address, or nil.
func (e *Engine) peerAt(addr string) *peerState {
	for _, p := range e.peers {
		if p.addr == addr {
			return p
		}
	}
	return nil
}

// peerWithID returns the peer whose last heartbeat had the Raft ID, or nil.
func (e *Engine) peerWithID(node uint64) *peerState {
	for _, p := range e.peers {
		if p.status.Node == node && node != 0 {
			return p
		}
	}
	return nil
}

// listed returns the other nodes of the peers list, by priority.
func (e *Engine) listed() (peers []*peerState) {
	for _, addr := range e.config.Peers {
		if p := e.peerAt(addr); p != nil {
			peers = append(peers, p)
		}
	}
	return peers
}

// byPriority returns all peers, with the unlisted members last.
func (e *Engine) byPriority() []*peerState {
	return slices.SortedStableFunc(slices.Values(e.peers), func(a, b *peerState) int { return e.priority(a.addr) - e.priority(b.addr) })
}

// priority returns a node's place in the peers list. Unlisted nodes come last.
func (e *Engine) priority(addr string) int {
	if i := slices.Index(e.config.Peers, addr); i >= 0 {
		return i
	}
	return len(e.config.Peers)
}

// heartbeatInterval is short enough for the peer with the shortest failure timeout.
func (e *Engine) heartbeatInterval() time.Duration {
	interval := e.Env.Options().Heartbeat
	for _, p := range e.peers {
		if p.greeted() && p.heartbeat.Timeout > 0 {
			interval = min(interval, max(p.heartbeat.Timeout/2, 5*time.Millisecond))
		}
	}
	return interval
}

// diskFailing reports whether the journal returns errors, or hangs.
func (e *Engine) diskFailing() bool {
	return e.raftLog.Err() != nil || e.raftLog.WritingFor() > e.timeout()
}

// trouble returns a live peer's most important problem, or "".
func (e *Engine) trouble(p *peerState) string {
	switch {
	case !p.mode.InQuorum && e.raftLog.Formed() && p.claimsActive():
		return "it grants locks outside the quorum, so keys can have two holders; stop it, and give it 'replication quorum'"
	case !p.mode.InQuorum && e.raftLog.Formed():
		return "it does not run replication quorum, so it does not vote and could become active alone; give it 'replication quorum'"
	case p.mode.InQuorum && p.status.Node == 0:
		return "its log belongs to another address, so it does not vote"
	case p.status.Failing:
		return "it cannot write its journal, so it does not count for the majority"
	case !slices.Equal(p.heartbeat.Peers, e.config.Peers):
		return fmt.Sprintf("the peers lists differ: this node has %v, the peer has %v", e.config.Peers, p.heartbeat.Peers)
	}
	return ""
}
