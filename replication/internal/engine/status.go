package engine

import (
	"time"

	"github.com/caddylock/caddylock/replication/internal/copies"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/internal/selfcheck"
	"github.com/caddylock/caddylock/replication/internal/store"
	"github.com/caddylock/caddylock/replication/role"
)

// Status is a node's view of its cluster.
type Status struct {
	// Role is empty before the start and after the stop.
	Role role.Role
	// Since is the time of the last promotion, demotion or start.
	Since time.Time
	// Generation is the greatest one that the node has had or followed.
	Generation uint64
	// Active is the address of the active node, if one is known.
	Active string
	// Position says how far the node's log or copy has got.
	Position oplog.Position
	// Synced lists this node's standbys in sync, and Linked its connected peers, by priority.
	Synced, Linked []string
	// Peers lists all nodes by priority, including this one. It is empty for a single node.
	Peers []Peer
	// IsCopy reports whether the node's locks are a copy. A copy has only the waiters that their
	// clients can resend.
	IsCopy bool
	// Waiting is the number of waiters in the active node's last heartbeat. It is nil at the active
	// node, and if it is unknown.
	Waiting *int
	// StorageError is set while the storage cannot be written. The locks then depend on the journal
	// if this node is the last to stop.
	StorageError string
	Journal      store.JournalStatus
	// Doubt is nil unless the node may lack locks that clients still hold.
	Doubt *copies.Doubt
	// Replication is the mode in force: "async", "sync" or "quorum". Switching says why that is not
	// the configured one, or is empty.
	Replication, Switching string
	// Quorum is nil unless Replication is "quorum".
	Quorum *QuorumStatus
	// Certificates has the certificates that expire first, by the address of each linked peer. This node's
	// own are under "". The caller must not change the slices.
	Certificates map[string][]selfcheck.Certificate
	// Moves stays available after the stop.
	Moves RoleTransitions
}

// Peer is one node in a [Status].
type Peer struct {
	Address string
	// This reports whether it is the node that returned the status.
	This bool
	// Role is from its last heartbeat. It is empty while the node is unreachable.
	Role role.Role
	// Linked reports whether there is a link to it. A node has none to itself.
	Linked bool
	// Synced reports whether it has all locks, except for the latest changes.
	Synced bool
	// Measured reports whether Missing and Behind are known. The active node knows them for its
	// standbys, and a standby for itself.
	Measured bool
	// Missing is the number of log entries that it lacks, and Behind the greatest age of its copy.
	Missing uint64
	Behind  time.Duration
	// HeldOff is how much longer an operator's handoff keeps the active role from it.
	HeldOff time.Duration
	// Trouble describes a problem for the operator, or is empty.
	Trouble string
	// Differs reports whether it is linked but has a different secret or different settings.
	Differs bool
	// Differences is the end of Trouble that says how.
	Differences string
	// Version is its release, and Journal the mode of its journal. Each is empty while it is unknown.
	Version, Journal string
	// ShutsOutClients reports whether clients cannot reach it at its own address, and Stalled whether its
	// disk keeps it from taking part in grants.
	ShutsOutClients, Stalled bool
	// OtherMode reports whether only one of it and this node runs quorum replication.
	OtherMode bool
	// Voter reports whether it counts for the majority of a quorum.
	Voter bool
}

// QuorumStatus describes a cluster with quorum replication.
type QuorumStatus struct {
	// Term is the Raft term.
	Term uint64
	// Voters is the number of nodes that count for a majority, Reachable how many of them this node
	// reaches, itself included, and Needed the size of a majority.
	Voters, Reachable, Needed int
	// Majority reports whether this node knows a leader, or reaches enough voters to elect one.
	Majority bool
	// Trouble says why there is no majority, or why the voters differ from the peers list.
	Trouble string
}

// Recovery describes the result of going on without a majority.
type Recovery struct {
	// Doubt is the doubt that the recovery ends. If it is set, no voter is given up.
	Doubt *copies.Doubt
	// Gone lists the voters that are given up.
	Gone []string
	// Held and Waiting count the holders and waiters that this node has.
	Held, Waiting int
	// Pending counts the decisions in its log that those numbers lack. A recovery applies them too.
	Pending int
	// LastContact is when this node last heard from a leader or was one, or zero if that was before
	// its start. It lacks all later decisions, and possibly the last ones before.
	LastContact time.Time
}

// RoleTransitions counts how a node has gained and lost the active role.
type RoleTransitions struct {
	// Handoffs gave the role away. Each lasts from the freeze until the successor is known to be
	// active.
	Handoffs Durations
	// FailedHandoffs ended without a known successor.
	FailedHandoffs uint64
	// Takeovers are handoffs to this node. Each lasts from the offer until the promotion.
	Takeovers Durations
	// Failovers last from the previous active node's last message until this node's promotion.
	Failovers Durations
	// Unreceived is the number of log entries lost in the last failover. It cannot include the
	// entries after the failed node's last heartbeat.
	Unreceived uint64
}

// Durations counts events and sums up their durations.
type Durations struct {
	Count uint64
	Total time.Duration
}

// Add counts one event.
func (d *Durations) Add(took time.Duration) {
	d.Count++
	d.Total += took
}

// CompleteStatus adds what both engines report alike: the state of the storage, the doubt, and the nodes at
// addrs as peerStatus describes them. That function also returns the agreement of a linked peer, or nil. The
// caller holds Mu, and has set s.IsCopy, s.Journal and s.Quorum.
func (b *Base) CompleteStatus(s *Status, addrs []string, peerStatus func(addr string) (Peer, *PeerAgreement)) {
	own := b.SelfCheck.Profile()
	s.Certificates = map[string][]selfcheck.Certificate{"": own.Certificates}
	if err := b.Store.Err(); err != nil {
		s.StorageError = err.Error()
	}
	s.Doubt = b.Store.Doubts.Reported()

	for _, addr := range addrs {
		p, agreement := peerStatus(addr)
		switch {
		case p.This:
			p.Version, p.Journal = own.Version, s.Journal.Mode
			p.ShutsOutClients, p.Stalled = !b.SelfCheck.Reachable(), s.Journal.Stalled
		case agreement != nil:
			b.Agreement.describe(agreement, &p)
			s.Certificates[addr] = agreement.profile.Certificates
			if s.Quorum != nil && !p.OtherMode {
				p.Journal = s.Journal.Mode
			}
		}

		s.Peers = append(s.Peers, p)
		if p.Linked {
			s.Linked = append(s.Linked, addr)
		}
		if !s.IsCopy && p.Linked && p.Synced {
			s.Synced = append(s.Synced, addr)
		}
	}
}
