// Package config defines and validates a node's configuration: its limits and timeouts, and the
// members of its cluster.
package config

import (
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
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
	// it may leave its replies unread.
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

// DefaultOptions returns the default of every option.
func DefaultOptions() Options {
	return Options{
		MaxLease:         24 * time.Hour,
		MaxKeys:          10_000_000,
		MaxWaitersPerKey: 100_000,
		MaxWaiters:       10_000_000,
		MaxConnections:   100_000,
		MaxKeyBytes:      wire.MaxKey,
		MaxOutbox:        1 << 20,
		ReconnectGrace:   5 * time.Second,
		ClientTimeout:    15 * time.Second,
		LongWait:         time.Second,
		MaxHistory:       16 << 20,
		Heartbeat:        250 * time.Millisecond,
		FailureTimeout:   2 * time.Second,
		FailbackDelay:    5 * time.Second,
	}
}

// The ranges of options.
const (
	// LongestMaxLease catches a mistaken unit.
	LongestMaxLease = 100 * 365 * 24 * time.Hour
	LeastMaxOutbox  = 64 << 10
	// ShortestHeartbeat leaves time for a process to be scheduled.
	ShortestHeartbeat = 5 * time.Millisecond
)

// Validate checks the ranges. Its error names the option and the allowed values.
func (o Options) Validate() error {
	for _, c := range []struct {
		name       string
		value, min int
		max        int
	}{
		{"max_keys", o.MaxKeys, 1, math.MaxInt32},
		{"max_waiters_per_key", o.MaxWaitersPerKey, 1, math.MaxInt32},
		{"max_waiters", o.MaxWaiters, 1, math.MaxInt32},
		{"max_connections", o.MaxConnections, 1, math.MaxInt32},
		{"max_key_bytes", o.MaxKeyBytes, 1, wire.MaxKey},
		{"max_outbox", o.MaxOutbox, LeastMaxOutbox, math.MaxInt32},
		{"max_history", o.MaxHistory, 0, math.MaxInt32},
	} {
		if c.value < c.min || c.value > c.max {
			return fmt.Errorf("%s is %d; write a number from %d to %d", c.name, c.value, c.min, c.max)
		}
	}
	for _, c := range []struct {
		name            string
		value, min, max time.Duration
	}{
		{"max_lease", o.MaxLease, time.Millisecond, LongestMaxLease},
		{"reconnect_grace", o.ReconnectGrace, 0, time.Hour},
		{"client_timeout", o.ClientTimeout, time.Second, 24 * time.Hour},
		{"max_connection_age", o.MaxConnectionAge, 0, LongestMaxLease},
		{"long_wait", o.LongWait, 0, LongestMaxLease},
		{"heartbeat", o.Heartbeat, ShortestHeartbeat, time.Minute},
		{"failure_timeout", o.FailureTimeout, 10 * time.Millisecond, time.Hour},
		{"failback_delay", o.FailbackDelay, 0, time.Hour},
	} {
		if c.value < c.min || c.value > c.max {
			return fmt.Errorf("%s is %s; write a duration from %s to %s", c.name, c.value, c.min, c.max)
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
			o.FailureTimeout, o.Heartbeat, 2*o.Heartbeat)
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
