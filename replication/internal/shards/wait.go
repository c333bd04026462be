package shards

import (
	"cmp"
	"fmt"
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// This file has the one description of a waiter, and its words. The admin API, the lock protocol, the
// history, the log and the audit trail all use it.

// Waiter describes an acquire in the queue of a key or a pool.
type Waiter struct {
	Owner lockcore.Owner
	// Lease is the requested lease. Left is the remaining wait, or [lockcore.Forever]. Age is how
	// long the acquire has waited, or how long a standby has known of it.
	Lease, Left, Age time.Duration
	// Away reports whether the waiter is disconnected. It is not granted until its client returns.
	Away bool
	// Limit is how many holders the acquire tolerates.
	Limit lockcore.Limit
	// ID names the waiter within its queue.
	ID string
	Wait
}

// Wait says what an acquire waits for, and why.
type Wait struct {
	// Place counts from 1, in order of arrival. It is 0 if it is unknown.
	Place int
	Wants Wants
	// Blocker is nil if nothing is known to be in the way. It must not be changed.
	Blocker *Blocker
}

// Wants is a key with the acquire's limit, or Take members of the pool that has the name Key.
type Wants struct {
	Key   string
	Limit lockcore.Limit
	Take  int
}

// String returns a phrase such as "4 of gpu/{0..3}".
func (w Wants) String() string {
	key := adminapi.QuoteKey(w.Key)
	switch {
	case w.Take > 0:
		return fmt.Sprintf("%d of %s", w.Take, key)
	case w.Limit == lockcore.Unlimited:
		return key + " (shared)"
	case w.Limit.Shared():
		return fmt.Sprintf("%s (limit %d)", key, w.Limit)
	}
	return key
}

// Blocker is the holder or the earlier waiter that is in a waiter's way.
type Blocker struct {
	// Who has held Claim, or has waited for it, for the time Age. All three are zero after [Wait.Within]
	// has hidden them.
	Who   lockcore.Owner
	Claim Wants
	Age   time.Duration
	// Holders counts the holders of that key. It is 0 if Who is a waiter.
	Holders int
	// Free counts the members of a pool that have room for the blocked waiter.
	Free int
	// Left is the remaining lease of a holder.
	Left time.Duration
}

func blockerOf(key []byte, o *lockcore.Obstacle) *Blocker {
	return &Blocker{Who: o.Owner.Named(), Claim: Wants{string(key), o.Limit, o.Take}, Age: o.Age, Holders: o.Holders, Left: o.Left}
}

// IsWaiter reports whether b is an earlier waiter and not a holder. b may be nil.
func (b *Blocker) IsWaiter() bool { return b != nil && b.Holders == 0 }

// name never returns the client's ID, with which a reader could cancel its acquires.
func (b *Blocker) name() string {
	label := adminapi.ClientLabel(&adminapi.Owner{Identity: b.Who.Identity, ClientName: wire.ClientName(b.Who.Client)})
	return cmp.Or(label, b.Who.Addr, "an unnamed client")
}

// Within returns the wait as a reader sees it who may look at only some keys.
func (w Wait) Within(may func(key []byte) bool) Wait {
	if b := w.Blocker; b != nil && !may([]byte(b.Claim.Key)) {
		w.Blocker = &Blocker{Holders: min(1, b.Holders)}
	}
	return w
}

// Why returns a clause about the blocker, or "" if there is none.
func (w Wait) Why() string { return w.why("") }

func (w Wait) why(afterAge string) string {
	b := w.Blocker
	switch {
	case b == nil:
		return ""
	case b.IsWaiter() && b.Claim.Key == "":
		return "behind an earlier waiter"
	case b.IsWaiter() && b.Claim.Take > 0 && b.Claim.Key != w.Wants.Key: // The place does not count that queue.
		return fmt.Sprintf("behind %s, which wants %s; all earlier waiters of that pool go first", b.name(), b.Claim)
	case b.IsWaiter():
		return fmt.Sprintf("behind %s, which wants %s", b.name(), b.Claim)
	case b.Claim.Key == "":
		return "in use"
	}

	held := fmt.Sprintf("held by %s for %s%s", b.name(), adminapi.DurationText(b.Age), afterAge)
	if b.Holders > 1 {
		held += fmt.Sprintf(", and by %d more", b.Holders-1)
	}
	if w.Wants.Take == 0 {
		return held
	}
	return fmt.Sprintf("%d free; %s is %s", b.Free, adminapi.QuoteKey(b.Claim.Key), held)
}

// Describe returns all of the description as one phrase, for a queue of this length.
func (w Wait) Describe(waiters int) string { return w.describe(waiters, "") }

// DescribeOngoing is like [Wait.Describe] for a person who still waits, and could take the holder's age for
// the time to go.
func DescribeOngoing(w Wait, waiters int) string { return w.describe(waiters, " so far") }

func (w Wait) describe(waiters int, afterAge string) string {
	text := fmt.Sprintf("%s, place %d of %d", w.Wants, w.Place, waiters)
	if w.Blocker != nil {
		text += ": " + w.why(afterAge)
	}
	return text
}

// Fields returns the description as the fields of a log line.
func (w Wait) Fields() []zap.Field {
	fields := []zap.Field{zap.String("wants", w.Wants.String()), zap.String("blocked_by", w.Why())}
	if w.Place > 0 {
		fields = append(fields, zap.Int("place", w.Place))
	}
	return fields
}
