package config

import (
	"cmp"
	"fmt"
	"math"
	"time"

	"github.com/caddylock/caddylock/internal/durations"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// The ranges of options.
const (
	// LongestMaxLease catches a mistaken unit.
	LongestMaxLease = 100 * 365 * 24 * time.Hour
	LeastMaxOutbox  = 64 << 10
	// ShortestHeartbeat leaves time for a process to be scheduled.
	ShortestHeartbeat = 5 * time.Millisecond
)

// Table has a row for each option of a node. The defaults, the validation, the comparison between
// nodes, and the plugin's reading of Caddyfiles and JSON all derive from it. It must not be changed.
var Table = []Option{
	{Name: "access", Value: Summary(func(o *Options) string { return o.Access.Digest() })},
	{Name: "max_lease", Value: Duration{
		Default: 24 * time.Hour, Min: time.Millisecond, Max: LongestMaxLease,
		Field: func(o *Options) *time.Duration { return &o.MaxLease },
	}},
	{Name: "max_keys", Value: Number{
		Default: 10_000_000, Min: 1, Max: math.MaxInt32,
		Field: func(o *Options) *int { return &o.MaxKeys },
		Fixed: func(o *Options) *bool { return &o.FixedMaxKeys },
	}},
	{Name: "max_waiters_per_key", Value: Number{
		Default: 100_000, Min: 1, Max: math.MaxInt32,
		Field: func(o *Options) *int { return &o.MaxWaitersPerKey },
	}},
	{Name: "max_waiters", Value: Number{
		Default: 10_000_000, Min: 1, Max: math.MaxInt32,
		Field: func(o *Options) *int { return &o.MaxWaiters },
	}},
	{Name: "max_connections", Value: Number{
		Default: 100_000, Min: 1, Max: math.MaxInt32,
		Field: func(o *Options) *int { return &o.MaxConnections },
		Fixed: func(o *Options) *bool { return &o.FixedMaxConnections },
	}},
	{Name: "max_key_bytes", Value: Number{
		Default: wire.MaxKey, Min: 1, Max: wire.MaxKey,
		Field: func(o *Options) *int { return &o.MaxKeyBytes },
	}},
	{Name: "max_outbox", Value: Number{
		Default: 1 << 20, Min: LeastMaxOutbox, Max: math.MaxInt32,
		Field: func(o *Options) *int { return &o.MaxOutbox },
	}},
	{Name: "reconnect_grace", Value: Duration{
		Default: 5 * time.Second, Max: time.Hour,
		Field: func(o *Options) *time.Duration { return &o.ReconnectGrace },
	}},
	{Name: "client_timeout", Value: Duration{
		Default: 15 * time.Second, Min: time.Second, Max: 24 * time.Hour,
		Field: func(o *Options) *time.Duration { return &o.ClientTimeout },
	}},
	{Name: "max_connection_age", Value: Duration{
		Max:   LongestMaxLease,
		Field: func(o *Options) *time.Duration { return &o.MaxConnectionAge },
	}},
	{Name: "long_wait", Value: Duration{
		Default: time.Second, Max: LongestMaxLease,
		Field: func(o *Options) *time.Duration { return &o.LongWait },
	}},
	{Name: "max_history", Value: Number{
		Default: 16 << 20, Max: math.MaxInt32,
		Field: func(o *Options) *int { return &o.MaxHistory },
	}},
	{Name: "monitor", Value: Summary(func(o *Options) string { return o.Monitor.summary() })},
	{Name: "crl_file", Value: Summary(func(o *Options) string { return cmp.Or(o.Revoked.Authorities(), notSet) })},
	{Name: "audit", Value: Summary(func(o *Options) string { return onOrOff(o.Audited) })},
	{Name: "journal", Value: Choice{
		Words: JournalModes,
		Get:   (*Options).journalInForce,
		Set:   (*Options).setJournal,
	}},
	{Name: "event_loop", Local: true, Value: Choice{
		Words: []string{"on", "off"},
		Get:   func(o *Options) string { return onOrOff(!o.NoEventLoop) },
		Set:   func(o *Options, word string) { o.NoEventLoop = word == "off" },
	}},
	{Name: "replication", Value: Choice{
		Words: ReplicationModes,
		Get:   (*Options).Replication,
		Set:   (*Options).setReplication,
	}},
	{Name: "heartbeat", Value: Duration{
		Default: 250 * time.Millisecond, Min: ShortestHeartbeat, Max: time.Minute,
		Field: func(o *Options) *time.Duration { return &o.Heartbeat },
	}},
	{Name: "failure_timeout", Value: Duration{
		Default: 2 * time.Second, Min: 10 * time.Millisecond, Max: time.Hour,
		Field: func(o *Options) *time.Duration { return &o.FailureTimeout },
	}},
	{Name: "failback_delay", Value: Duration{
		Default: 5 * time.Second, Max: time.Hour,
		Field: func(o *Options) *time.Duration { return &o.FailbackDelay },
	}},
}

// Option is a row of [Table].
type Option struct {
	// Name is the option's name in a Caddyfile, in JSON and between nodes.
	Name string
	// Local reports whether the nodes of a cluster may differ in it. They compare all other options.
	Local bool
	Value Value
}

// Value is the kind of an option: a [Number], a [Duration], a [Choice] or a [Summary].
type Value interface {
	// Text returns what nodes compare, or "" if there is nothing to compare. It is part of the peer
	// protocol.
	Text(o *Options) string
}

// ValueOf returns the kind of the named option, or nil if [Table] lacks it.
func ValueOf(name string) Value {
	for _, row := range Table {
		if row.Name == name {
			return row.Value
		}
	}
	return nil
}

// Range is a value between two bounds, which it may equal.
type Range[T int | time.Duration] struct {
	Default, Min, Max T
	Field             func(*Options) *T
	// Fixed is nil unless the node lowers the default to fit its machine. It returns the flag that
	// marks a configured value.
	Fixed func(*Options) *bool
}

// The two kinds of [Range].
type (
	Number   = Range[int]
	Duration = Range[time.Duration]
)

// Set stores a configured value.
func (r Range[T]) Set(o *Options, value T) {
	*r.Field(o) = value
	if r.Fixed != nil {
		*r.Fixed(o) = true
	}
}

// Text implements [Value]. It leaves out a default that depends on the machine.
func (r Range[T]) Text(o *Options) string {
	if r.Fixed != nil && !*r.Fixed(o) {
		return notSet
	}
	return fmt.Sprint(*r.Field(o))
}

func (r Range[T]) check(o *Options, name, kind string) error {
	if value := *r.Field(o); value < r.Min || value > r.Max {
		return fmt.Errorf("%s is %s; write a %s from %s to %s", name, asTyped(value), kind, asTyped(r.Min), asTyped(r.Max))
	}
	return nil
}

// asTyped formats a number or a duration for a message.
func asTyped(value any) string {
	if d, ok := value.(time.Duration); ok {
		return durations.Text(d)
	}
	return fmt.Sprint(value)
}

// Choice is one of several words. The first is the default, and what a zero [Options] has.
type Choice struct {
	Words []string
	Get   func(*Options) string
	Set   func(o *Options, word string)
}

// Text implements [Value].
func (c Choice) Text(o *Options) string { return c.Get(o) }

// Summary describes a value with a syntax of its own, which the plugin reads.
type Summary func(*Options) string

// Text implements [Value].
func (s Summary) Text(o *Options) string { return s(o) }

const notSet = "not set"

func onOrOff(on bool) string {
	if on {
		return "on"
	}
	return "off"
}
