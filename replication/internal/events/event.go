// Package events streams a node's grants, releases and role changes to watchers, such as the status
// page. Publishing never blocks: a watcher that falls behind is dropped. Package audit keeps the
// record without gaps.
package events

import (
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/role"
)

// Kind is the type of an event.
type Kind string

// The kinds of events.
const (
	Granted  Kind = "granted"
	Released Kind = "released"
	Expired  Kind = "expired"
	// Forced means that an operator released the lock.
	Forced Kind = "forced"
	// Conflict means that two nodes granted the key during a partition. One lock is void now.
	Conflict Kind = "conflict"
	// RoleChanged means that the node has a new role, or follows another node.
	RoleChanged Kind = "role"
)

// Event is a decision about a lock, or a change of role.
type Event struct {
	// ID grows with every published event.
	ID   uint64
	Time time.Time
	Kind Kind

	// Key, Token and Owner identify the lock. In a conflict it is the valid one, and Owner is zero
	// if it has been released since.
	Key   string
	Token uint64
	Owner lockcore.Owner
	// By is the client of another identity that released the lock, or shortened the lease that expired.
	// Otherwise it is nil.
	By *lockcore.Owner
	// ForcedBy names the operator of a forced release, or else its login or its address.
	ForcedBy string
	// Limit is how many holders the lock tolerates. It is not set for a conflict.
	Limit lockcore.Limit
	// For is how long the acquire waited, or how long the key was held.
	For time.Duration
	// Waiters is the length of the queue when a lease expired.
	Waiters int
	// LostToken and LostOwner identify the void lock of a conflict.
	LostToken uint64
	LostOwner lockcore.Owner

	// Role, Active and Generation describe a change of role. Active is empty if no active node is
	// known.
	Role       role.Role
	Active     string
	Generation uint64
}

// Notable reports whether an operator should see the event: a change of role, a forced release, a
// conflict, or a lease that expired with waiters or through another identity. New watchers receive the
// recent notable events.
func (e *Event) Notable() bool {
	switch e.Kind {
	case RoleChanged, Forced, Conflict:
		return true
	}
	return e.Kind == Expired && (e.Waiters > 0 || e.By != nil)
}
