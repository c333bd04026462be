// Package config defines and validates a node's configuration: its limits and timeouts, and the
// members of its cluster.
package config

import (
	"errors"
	"fmt"
	"time"

	"github.com/caddylock/caddylock/internal/durations"
	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/access"
	"github.com/caddylock/caddylock/replication/revocation"
)

// Options are the limits and timeouts of a node. A change applies at once, also to open
// connections. Locks and waiters that exist already are kept.
type Options struct {
	// MaxLease is the longest lease that a client may ask for.
	MaxLease time.Duration
	// Memory bounds the estimated bytes of keys, waiters, connections, unread replies and buffered
	// requests together; 0 means no limit. Each of the five can always use a 16th of it.
	Memory int64
	// MemoryFrom describes where the value of Memory came from.
	MemoryFrom string
	// MaxKeys bounds the keys that are held or waited for.
	MaxKeys int
	// FixedMaxKeys makes MaxKeys the only limit on keys, regardless of Memory.
	FixedMaxKeys bool
	// MaxWaitersPerKey bounds the queue of one key.
	MaxWaitersPerKey int
	// MaxWaiters bounds the waiters of all keys together.
	MaxWaiters int
	// MaxConnections bounds the open client connections.
	MaxConnections int
	// UnloweredMaxConnections is MaxConnections before it was lowered to fit the open file limit, or 0.
	// Connections of front ends need no file, and may use the difference.
	UnloweredMaxConnections int
	// FixedMaxConnections makes MaxConnections the only limit on connections, regardless of Memory.
	FixedMaxConnections bool
	// MaxKeyBytes is the length of the longest key.
	MaxKeyBytes int
	// MaxOutbox bounds the bytes of unread replies. A client with more is disconnected.
	MaxOutbox int
	// ReconnectGrace is how long a resendable acquire keeps its place without a connection.
	ReconnectGrace time.Duration
	// ClientTimeout is how long a client may stay silent while it waits for a lock, and how long
	// it may leave its replies unread. A client that has sent neither H nor P may wait in silence.
	ClientTimeout time.Duration
	// MaxConnectionAge is how long a client may use one connection; 0 means no limit.
	MaxConnectionAge time.Duration
	// LongWait is the length from which a wait is recorded in the history and logged; 0 means never.
	LongWait time.Duration
	// MaxHistory bounds the bytes of the history's records.
	MaxHistory int
	// Access holds the access rules; nil allows everything.
	Access *access.Rules
	// Revoked lists the revoked client certificates. It may be nil.
	Revoked *revocation.Lists
	// Monitor names the keys whose last grant is remembered. It may be nil.
	Monitor *Monitor
	// Audited reports whether the node writes an audit trail. The node sets it when it gets a logger
	// for one.
	Audited bool
	// RequestLease is the longest lease of the HTTP requests that the node's own process limits, if nothing
	// else can take locks. It is 0 if the process has a door: a lock listener, the HTTP API or peers. After its
	// first door, the node keeps it at 0.
	RequestLease time.Duration

	// Sync delays each reply until every standby in sync has acknowledged the change.
	Sync bool
	// Quorum delays each reply until a majority of the nodes has the change on its disks. It takes
	// effect once all nodes have it, and implies Sync until then.
	Quorum bool
	// Journal says how decisions are written to the local disk. With Quorum they are always synced.
	Journal JournalMode
	// NoEventLoop serves each new connection on a goroutine of its own.
	NoEventLoop bool
	// Heartbeat is the interval between heartbeats to peers.
	Heartbeat time.Duration
	// FailureTimeout is how long a peer may be silent before it is declared dead. After a restart
	// or a failover, every lease has at least twice this left, or its full length.
	FailureTimeout time.Duration
	// FailbackDelay is how long a node of higher priority must be in sync before it gets the
	// active role back.
	FailbackDelay time.Duration
}

// ReplicationModes are the names of the replication modes.
var ReplicationModes = []string{"async", "sync", "quorum"}

func (o *Options) setReplication(word string) {
	o.Sync = word == "sync"
	o.Quorum = word == "quorum"
}

// Replication returns the name of the replication mode.
func (o *Options) Replication() string {
	switch {
	case o.Quorum:
		return "quorum"
	case o.Sync:
		return "sync"
	}
	return "async"
}

// JournalMode says what a reply waits for.
type JournalMode uint8

const (
	// JournalOn hands decisions to the operating system, so they outlive the process.
	JournalOn JournalMode = iota
	// JournalFsync waits for the disk, so they outlive a power loss too.
	JournalFsync
	// JournalOff writes nothing.
	JournalOff
)

// JournalModes are the names of the modes, in the order of their values.
var JournalModes = []string{"on", "fsync", "off"}

// String returns the mode's name.
func (m JournalMode) String() string { return JournalModes[m] }

// journalInForce returns the name of the journal's mode, or "" in a quorum, which ignores the option.
func (o *Options) journalInForce() string {
	if o.Quorum {
		return ""
	}
	return o.Journal.String()
}

func (o *Options) setJournal(word string) {
	for mode := JournalOn; mode <= JournalOff; mode++ {
		if mode.String() == word {
			o.Journal = mode
		}
	}
}

// DefaultOptions returns the default of every option.
func DefaultOptions() (o Options) {
	for _, row := range Table {
		switch value := row.Value.(type) {
		case Number:
			*value.Field(&o) = value.Default
		case Duration:
			*value.Field(&o) = value.Default
		}
	}
	return o
}

// Validate checks the ranges. Its error names the option and the allowed values.
func (o Options) Validate() error {
	for _, row := range Table {
		var err error
		switch value := row.Value.(type) {
		case Number:
			err = value.check(&o, row.Name, "number")
		case Duration:
			err = value.check(&o, row.Name, "duration")
		}
		if err != nil {
			return err
		}
	}

	if err := o.validateModes(); err != nil {
		return err
	}
	if err := o.Monitor.validate(o.MaxKeyBytes); err != nil {
		return err
	}
	if o.Memory < 0 {
		return fmt.Errorf("memory is %d bytes; write a number above 0, or 0 for no limit", o.Memory)
	}
	if o.FailureTimeout < 2*o.Heartbeat {
		return fmt.Errorf("failure_timeout is %s, less than two heartbeats of %s; write at least %s, or a shorter heartbeat",
			durations.Text(o.FailureTimeout), durations.Text(o.Heartbeat), durations.Text(2*o.Heartbeat))
	}
	return nil
}

func (o *Options) validateModes() error {
	switch {
	case o.Journal > JournalOff:
		return fmt.Errorf("journal is %d; write on, fsync or off", o.Journal)
	case o.Quorum && o.Journal == JournalOff:
		return errors.New("replication quorum needs the journal, because a node must remember its votes; remove 'journal off'")
	}
	return nil
}

// Durable reports whether a lock must survive a power loss. Such a node would rather grant nothing
// than a key that may be held.
func (o *Options) Durable() bool { return o.Quorum || o.Journal == JournalFsync }

// Private reports whether the node only limits the requests of its own process. Such a node goes on granting
// when it cannot write its data, and waits for about one RequestLease if it may have lost locks.
func (o *Options) Private() bool { return o.RequestLease > 0 && !o.Durable() }

// LeaseFloor returns the least time left on a lease after an outage, so that its holder can renew
// it. It never exceeds the full lease, because a dead holder's lock must still expire. It is 0 for a
// length that [lockcore.IsFinal] accepts.
func (o *Options) LeaseFloor(lease time.Duration) time.Duration {
	if lockcore.IsFinal(lease) {
		return 0
	}
	return min(lease, 2*o.FailureTimeout)
}

// LeaseFloorOf returns the [Options.LeaseFloor] of a holder. A final lease has no floor, because its
// holder is done.
func (o *Options) LeaseFloorOf(h *lockcore.Held) time.Duration {
	if h.Final {
		return 0
	}
	return o.LeaseFloor(h.Lease)
}
