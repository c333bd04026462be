package replication

import (
	"fmt"
	"math"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication/access"
	"github.com/caddylock/caddylock/replication/revocation"
)

// Options are what a configuration may set. Changes apply at once, also to
// connections that are open; what was granted or queued before stays.
type Options struct {
	// MaxLease is the longest lease a client may ask for.
	MaxLease time.Duration
	// Memory is how many bytes keys, waiters, connections, unread replies and requests that
	// wait may take together, about; 0 is no limit. Each of them has a 16th for itself.
	Memory int64
	// MemoryFrom is what Memory follows from, for people to read.
	MemoryFrom string
	// MaxKeys is how many keys may be held or waited for at a time.
	MaxKeys int
	// FixedMaxKeys has MaxKeys count alone: no key is refused for the memory that it takes.
	FixedMaxKeys bool
	// MaxWaitersPerKey is how many acquires may wait for one key.
	MaxWaitersPerKey int
	// MaxWaiters is how many acquires may wait in total.
	MaxWaiters int
	// MaxConnections is how many client connections are served at a time.
	MaxConnections int
	// FixedMaxConnections has MaxConnections count alone.
	FixedMaxConnections bool
	// MaxKeyBytes is the length of the longest key.
	MaxKeyBytes int
	// MaxOutbox is how many bytes of replies may wait for a client that does not
	// read them; past that it is disconnected.
	MaxOutbox int
	// ReconnectGrace is how long a repeatable acquire outlives its connection.
	ReconnectGrace time.Duration
	// ClientTimeout is after how much silence a connection with waiting acquires
	// counts as gone, and how long a client may leave its replies unread.
	ClientTimeout time.Duration
	// MaxConnectionAge is how long a client may stay on one connection; 0 is no limit.
	MaxConnectionAge time.Duration
	// Access says who may do what; nil lets everybody do everything.
	Access *access.Rules
	// Revoked are the certificates with which clients may do nothing any more; nil for none.
	Revoked *revocation.Lists
	// Sync has a reply wait until all standbys in sync have what it tells of.
	Sync bool
	// Heartbeat is how often nodes let each other know that they live.
	Heartbeat time.Duration
	// FailureTimeout is after how much silence a peer counts as dead. What is
	// left of a lease after a restart or an unplanned failover is at least twice
	// this, or its full length.
	FailureTimeout time.Duration
	// FailbackDelay is for how long a node of higher priority has been in sync
	// before it gets the active role back.
	FailbackDelay time.Duration
}

// Options returns those that count now.
func (n *Node) Options() Options { return *n.options.Load() }

// DefaultOptions returns the options of a node that is configured with none.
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
		Heartbeat:        250 * time.Millisecond,
		FailureTimeout:   2 * time.Second,
		FailbackDelay:    5 * time.Second,
	}
}

// The ranges of options. A lease beyond a century is a mistake in a unit.
const (
	LongestMaxLease = 100 * 365 * 24 * time.Hour
	LeastMaxOutbox  = 64 << 10
	// ShortestHeartbeat leaves time for a process to be scheduled.
	ShortestHeartbeat = 5 * time.Millisecond
)

// Validate returns an error that says what to write instead.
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
		{"heartbeat", o.Heartbeat, ShortestHeartbeat, time.Minute},
		{"failure_timeout", o.FailureTimeout, 10 * time.Millisecond, time.Hour},
		{"failback_delay", o.FailbackDelay, 0, time.Hour},
	} {
		if c.value < c.min || c.value > c.max {
			return fmt.Errorf("%s is %s; write a duration from %s to %s", c.name, c.value, c.min, c.max)
		}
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

func (n *Node) limits(o *Options) lockcore.Limits {
	return lockcore.Limits{
		MaxWaiters: o.MaxWaitersPerKey, Grace: o.ReconnectGrace, Memory: &n.memory, Waiters: &n.waiters,
		Accounts: n.identities, Counted: o.Access != nil,
	}
}

// leaseFloor is what is left of a lease at least, once nobody could renew it
// for a while: time for live holders to do so. Never more than the full lease,
// so that a dead holder's lock does not live for ever over repeated failovers.
func (o *Options) leaseFloor(lease time.Duration) time.Duration {
	return min(lease, 2*o.FailureTimeout)
}
