package history

import (
	"cmp"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/internal/logline"
	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication/internal/shards"
)

// Kind says what a record is about.
type Kind uint8

// The kinds of records. Those up to AlreadyRan are about an acquire, and the next three about a hold.
// The file has their numbers, so a new kind goes last.
const (
	// Granted, TimedOut and Cancelled are the ends of a long wait. A wait is also cancelled if its
	// client disconnects for good. A wait with a note has a record however soon it times out.
	Granted Kind = iota
	TimedOut
	Cancelled
	// Skipped means that an acquire did not wait, and found a key that had been held for long. With a
	// note, any hold will do.
	Skipped
	// AlreadyRan is Skipped for a key that is only kept for the at-least time of a finished run.
	AlreadyRan
	// Run is a hold with an at-least time or of a monitored key. Both mark a scheduled job.
	Run
	Expired
	Forced
	// Deadlock is one wait of a possible deadlock, at the time when that was found.
	Deadlock
	// FailedRun is a Run that failed. It is a kind of its own, so that many good runs do not displace it.
	FailedRun
	// Doubt is the moment at which a node noticed that it may have lost locks. It has no key or client.
	Doubt
	// Released is a hold that is recorded only because it had a note, or because a person released it.
	Released

	kinds
)

// Outcome returns how a wait ended or why a skip was harmless, or else "".
func (k Kind) Outcome() string {
	return [...]string{Granted: "granted", TimedOut: "timed-out", Cancelled: "cancelled", AlreadyRan: "already-ran", Released: ""}[k]
}

// Event returns the kind's name, which is the same for all waits.
func (k Kind) Event() string {
	return cmp.Or([...]string{
		Skipped: "skipped", AlreadyRan: "skipped", Run: "run", FailedRun: "run", Expired: "expired", Forced: "forced", Deadlock: "deadlock",
		Doubt: "doubt", Released: "released",
	}[k], "wait")
}

func (k Kind) isSkip() bool { return k == Skipped || k == AlreadyRan }

// End says how a hold ended.
type End string

// The ends of a hold.
const (
	// EndHeld means that the hold outlasted the acquire that it delayed.
	EndHeld End = "held"
	// EndKept is EndHeld for a finished run, whose key is kept for its at-least time.
	EndKept     End = "kept"
	EndReleased End = "released"
	EndExpired  End = "expired"
	EndForced   End = "forced"
)

// Span is the time for which a client held a key or waited for it.
type Span struct {
	Who lockcore.Owner
	// Token is 0 for an acquire that was not granted.
	Token uint64
	Limit lockcore.Limit
	Until time.Time
	For   time.Duration
}

// From returns the span's start.
func (s *Span) From() time.Time { return s.Until.Add(-s.For) }

// Machine returns the host in the client's name, or else in its address.
func (s *Span) Machine() string { return machineOf(&s.Who) }

func machineOf(o *lockcore.Owner) string {
	if _, host, ok := strings.Cut(wire.ClientName(o.Client), "@"); ok {
		return host
	}
	if host, _, err := net.SplitHostPort(o.Addr); err == nil {
		return host
	}
	return o.Addr
}

func textBytes(o *lockcore.Owner) int {
	return len(o.Client) + len(o.Identity) + len(o.Addr) + len(o.Note)
}

// Hold is a hold that delayed an acquire.
type Hold struct {
	Span
	End End
	// Member is the key, in [Record.PoolHolders].
	Member string
}

// Record is an acquire or a hold that has ended. It must not be changed.
type Record struct {
	// Number is about the time at which the record was made, in Unix nanoseconds. So it also orders the
	// records of different processes and nodes.
	Number uint64
	Kind   Kind
	// Unconfirmed reports whether the node lost its majority before it saw this decision committed.
	Unconfirmed bool
	// interrupted reports whether a person released the lock of another caller.
	interrupted bool
	// unlogged reports whether a new record gets no line in the log. It is not stored.
	unlogged bool
	// level says how frequent such records are. See [crowd].
	level uint8
	// Outcome is how a run ended, if its client has said so. A Released hold has it only after a failure.
	Outcome wire.Outcome
	Key     string
	Span
	// Holders are the holds that delayed an acquire most, oldest first. At least HolderCount holds
	// overlapped it.
	Holders     []Hold
	HolderCount int
	// PoolHolders is like Holders for all members of the pool that an acquire waited for.
	PoolHolders []Hold
	// Parts divide the whole time of a wait by its reasons, in order. Releases up to 0.5 stored none.
	Parts []Part
	// Behind is the earlier waiter that kept an acquire from a key that had room for it, or nil.
	Behind *lockcore.Owner
	// Waiters is the length of the queue when a lease expired.
	Waiters int
	// KeptFor is how long the key stays held after a run.
	KeptFor time.Duration
	// By is the operator who forced a release or removed a waiter.
	By string
	// Cause is the reason for a doubt. It is "outage" for a cancelled wait whose client had no chance to return.
	Cause string
	// ShortenedBy is the client of another identity that made a lease expire early, or nil.
	ShortenedBy *lockcore.Owner
	// ReleasedBy is the client of a manual release, or another caller that released a hold with a note, or nil.
	ReleasedBy *lockcore.Owner

	// place is where a waiter stood when it left without a grant. pool is nil unless it waited for a pool.
	place int
	pool  *shards.Wait

	similar *atomic.Int64
	// circle has the keys of a deadlock. It is nil if they are more than maxCircle.
	circle []string

	// origin is the process that made the record, and sequence counts the records of that process from 1.
	origin   *process
	sequence uint64
	// made is about when that happened, on this node's monotonic clock. It decides which record is dropped first.
	// By Number, a full archive would drop every new record after a clock was set back.
	made lockcore.Instant
}

// wallTime returns about when the record was made, on the clock of its node.
func (r *Record) wallTime() time.Time { return time.Unix(0, int64(r.Number)) } //nolint:gosec // it is a time

// CopiedFrom returns the address of the node that made the record, or "" if that was this node.
func (r *Record) CopiedFrom() string {
	if r.origin.own {
		return ""
	}
	return r.origin.about.Load().Node
}

// fingerprint is equal for a record and its copies, even if they name different processes. That happens after a
// rollback, because a release without copies drops the names. Each process has its own record of a doubt.
func (r *Record) fingerprint() uint64 {
	if r.Kind == Doubt {
		return r.Number ^ r.origin.id
	}
	return r.Number ^ uint64(hash(hash(uint32(r.Kind), r.Key), r.Who.Client))<<32
}

// visible reports whether a caller who may see only some keys may see the record. A deadlock tells
// of all its keys.
func (r *Record) visible(may func(key []byte) bool) bool {
	if r.Kind != Deadlock {
		return r.Kind == Doubt || may([]byte(r.Key))
	}
	return r.circle != nil && !slices.ContainsFunc(r.circle, func(key string) bool { return !may([]byte(key)) })
}

// Similar counts the later acquires of this key and kind that came too fast for records of their own.
func (r *Record) Similar() int {
	if r.similar == nil {
		return 0
	}
	return int(r.similar.Load())
}

// These are the sizes that count against max_history. They must not grow with the structs, or a full history
// of an earlier release would not open whole. So a new field counts only for the records that use it.
const (
	recordBytes   = 296
	holdBytes     = 128
	ownerBytes    = 64
	stringBytes   = 16
	poolWaitBytes = 48
	blockedBytes  = 120
	// partBytes includes the fields that only records with parts use.
	partBytes = 96
)

// bytes estimates the record's memory. The added quarter covers the allocator's rounding and the
// archive's lists.
func (r *Record) bytes() int {
	size := recordBytes + len(r.Key) + len(r.By) + len(r.Cause) + textBytes(&r.Who)
	for _, holds := range [][]Hold{r.Holders, r.PoolHolders} {
		size += cap(holds) * holdBytes
		for i := range holds {
			size += textBytes(&holds[i].Who) + len(holds[i].Member)
		}
	}
	size += cap(r.Parts) * partBytes
	for i := range r.Parts {
		size += blockerBytes(r.Parts[i].Ahead)
	}
	for _, key := range r.circle {
		size += stringBytes + len(key)
	}
	for _, other := range []*lockcore.Owner{r.ShortenedBy, r.ReleasedBy, r.Behind} {
		if other != nil {
			size += ownerBytes + textBytes(other)
		}
	}
	if r.pool != nil {
		size += poolWaitBytes + len(r.pool.Wants.Key) + blockerBytes(r.pool.Blocker)
	}
	return size + size/4
}

// log writes the record's line. The admin API logs what an operator does, the shard an expiry
// with waiters, and the search a deadlock.
func (r *Record) log(log *zap.Logger) {
	switch {
	case r.By != "", r.unlogged:
	case r.Kind == TimedOut:
		log.Info("a long wait timed out", r.acquireFields("wait-timed-out", zap.Duration("waited", r.For))...)
	case r.Kind == Granted, r.Kind == Cancelled:
		log.Info("a long wait ended", r.acquireFields("long-wait",
			zap.String("outcome", r.Kind.Outcome()), zap.Duration("waited", r.For))...)
	case r.Kind.isSkip():
		log.Info("an acquire that does not wait found the key held", r.acquireFields("try-skipped")...)
	case r.Kind == Run:
		log.Info("a scheduled job ran", r.holdFields("job-ran", r.runFields()...)...)
	case r.Kind == FailedRun:
		log.Info("a scheduled job failed", r.holdFields("job-ran", r.runFields()...)...)
	case r.Kind == Expired && r.Waiters == 0:
		log.Info("lease expired with nobody waiting", r.holdFields("lease-lapsed", shards.ByFields(r.ShortenedBy)...)...)
	}
}

func (r *Record) fields(event string, first []zap.Field, last ...zap.Field) []zap.Field {
	fields := append([]zap.Field{zap.String("event", event), zap.String("key", r.Key)}, first...)
	if r.Who.Identity != "" {
		fields = append(fields, zap.String("identity", r.Who.Identity))
	}
	fields = append(fields, zap.String("client", r.Who.Client), logline.ClientName(r.Who.Client), zap.String("client_addr", r.Who.Addr))
	return append(fields, last...)
}

func (r *Record) holdFields(event string, first ...zap.Field) []zap.Field {
	return r.fields(event, first, zap.String("machine", r.Machine()), zap.String("token", wire.FormatToken(r.Token)), zap.Duration("held", r.For))
}

func (r *Record) runFields() []zap.Field {
	fields := []zap.Field{zap.Duration("kept_for", r.KeptFor)}
	if r.Outcome != 0 {
		fields = append(fields, zap.String("result", r.Outcome.Result()))
	}
	if code := r.Outcome.ExitCode(); code != 0 {
		fields = append(fields, zap.Int("exit_code", code))
	}
	return fields
}

func (r *Record) acquireFields(event string, first ...zap.Field) []zap.Field {
	holders := make([]string, len(r.Holders))
	for i := range r.Holders {
		h := &r.Holders[i]
		holders[i] = describe(&h.Who) + " for " + h.For.Round(time.Millisecond).String() + ", " + string(h.End)
	}
	if r.Cause != "" {
		first = append(first, zap.String("cause", r.Cause))
	}
	first = append(first, r.Wait().Fields()...)
	if r.Behind != nil {
		first = append(first, zap.String("behind", describe(r.Behind)))
	}
	return r.fields(event, first, zap.String("held_by", strings.Join(holders, "; ")), zap.Int("holders", r.HolderCount))
}

func describe(who *lockcore.Owner) string {
	name := strings.TrimSpace(who.Identity + " " + cmp.Or(wire.ClientName(who.Client), who.Client))
	return strings.TrimSpace(name + " at " + who.Addr)
}
