package engine

import (
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/copies"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/internal/selfcheck"
	"github.com/caddylock/caddylock/replication/internal/shards"
	"github.com/caddylock/caddylock/replication/role"
)

// The JSON names in this file are the peer protocol. Both engines read all of them, because the nodes
// of a cluster change their mode one after another.

// ControlMessage has the fields of all JSON messages between nodes.
type ControlMessage struct {
	role.Message
	MergeMessage
	MemoryMessage
	ModeMessage
	// Doubt goes with every heartbeat of a node that may lack locks.
	Doubt *copies.Doubt `json:"Doubt,omitempty"`
	// Copy goes with the first heartbeat on a link, and the first after each change.
	Copy *copies.Copy `json:"Copy,omitempty"`
	// Secured goes with every heartbeat of an active node that keeps a journal. It says how far that has got.
	Secured *oplog.Position `json:"Secured,omitempty"`
	// Stalled reports whether the sender's disk keeps it from granting.
	Stalled bool `json:"Stalled,omitempty"`
	// QuickIn is the generation that a standby follows, if its disk has stored that quickly.
	QuickIn uint64 `json:"QuickIn,omitempty"`
	// LateCall goes with the heartbeats of an active node while its disk is late. It names the call, and asks the
	// standbys to time their own disks.
	LateCall lockcore.Instant `json:"LateCall,omitempty"`
	// DiskTime is a standby's last answer. It goes with each of its heartbeats.
	DiskTime *DiskTime `json:"DiskTime,omitempty"`
	// Settings goes with the first heartbeat on a link, and the first after each change.
	Settings map[string]string `json:"Settings,omitempty"`
	// Profile does so too.
	Profile *selfcheck.Profile `json:"Profile,omitempty"`
	// LastGrants has the monitored keys that are new to the link, or have changed. It tells a node which
	// jobs are declared, how they ended, and about the grants that it missed while it was away.
	LastGrants shards.GrantList `json:"LastGrants,omitempty"`
}

// DiskTime is how long a standby's disk took for two syncs after the standby had heard of a late call.
type DiskTime struct {
	Call lockcore.Instant `json:"Call,omitempty"`
	Took time.Duration    `json:"Took,omitempty"`
}

// ModeMessage goes with every heartbeat.
type ModeMessage struct {
	// WantsQuorum reports whether the sender is configured for quorum replication.
	WantsQuorum bool `json:"WantsQuorum,omitempty"`
	// InQuorum reports whether package quorum runs it, and QuorumFormed whether its cluster has
	// committed anything.
	InQuorum     bool `json:"InQuorum,omitempty"`
	QuorumFormed bool `json:"QuorumFormed,omitempty"`
	// Quorum is the ID of the sender's quorum, and EndedQuorum is the ID of the last quorum whose end it knows.
	Quorum      uint64 `json:"Quorum,omitempty"`
	EndedQuorum uint64 `json:"EndedQuorum,omitempty"`
}

// MemoryMessage is a control message in which a standby announces the bytes that it has for a copy.
type MemoryMessage struct {
	Memory *int64 `json:"Memory,omitempty"`
}

// MergeMessage has the fields with which two nodes merge their locks.
type MergeMessage struct {
	// Released and Claimed are tombstones. They are separate because a node that only knows
	// Released would skip the check of the claimant.
	Released []Tombstone `json:"Released,omitempty"`
	Claimed  []Tombstone `json:"Claimed,omitempty"`
	// Preview marks tombstones that precede the grants, and are repeated after them.
	Preview bool `json:"Preview,omitempty"`

	// MergesSaved goes with a heartbeat. It says that the sender is active and takes saved locks.
	MergesSaved bool `json:"TakesUp,omitempty"`
	// SavedGeneration announces that the following grants are saved locks with the lease floor, Downtime old.
	SavedGeneration uint64        `json:"Stored,omitempty"`
	Downtime        time.Duration `json:"Stopped,omitempty"`
	// Grants says what the following grants are, up to the join. Only a peer that sends Copy knows it.
	Grants GrantKind `json:"Grants,omitempty"`
	// Ended precedes the grants. Only the first of several parts has the lineage.
	Ended *copies.Ended `json:"EndedLocks,omitempty"`
}

// GrantKind qualifies the grants of a returning copy. An empty or unknown kind counts as Answered.
type GrantKind string

const (
	// Answered grants may have reached their clients.
	Answered GrantKind = "answered"
	// Unanswered grants never reached a client, so one that loses is no conflict.
	Unanswered GrantKind = "unanswered"
	// Unreplicated grants may have reached their clients, but their node has not served since its standby took over.
	Unreplicated GrantKind = "unreplicated"
	// Renewals are grants that the active node has had too. Only their leases are merged.
	Renewals GrantKind = "renewals"
)

// Tombstone is a release in a [MergeMessage].
type Tombstone struct {
	Token uint64 `json:"Token"`
	// Key is bytes because it need not be valid UTF-8.
	Key []byte `json:"Key"`
	// By is the identity of the claimant.
	By string `json:"By,omitempty"`
}
