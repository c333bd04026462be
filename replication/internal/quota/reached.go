package quota

import (
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"
)

// Limit is one of the limits at which a node rejects a request or a connection.
type Limit uint8

// The limits.
const (
	MaxKeys Limit = iota
	MaxWaiters
	MaxWaitersPerKey
	MaxConnections
	MaxKeyBytes
	MaxLease
	MaxOutbox
	OwnMemory
	StandbyMemory
	OpenFiles
	IdentityQuota
	Disk
	limits
)

var limitTexts = [limits]struct{ name, advice string }{
	MaxKeys:          {"max_keys", "New keys were refused; look for locks that are never released, or raise max_keys."},
	MaxWaiters:       {"max_waiters", "New waiters were refused; look for stuck holders, or raise max_waiters."},
	MaxWaitersPerKey: {"max_waiters_per_key", "The queue of a key was full; look for a stuck holder, or raise max_waiters_per_key."},
	MaxConnections:   {"max_connections", "Connections were rejected or closed; look for their source, or raise max_connections and the open file limit."},
	MaxKeyBytes:      {"max_key_bytes", "Keys were too long; shorten them, or raise max_key_bytes up to 1024."},
	MaxLease:         {"max_lease", "Leases were too long; shorten them, or raise max_lease."},
	MaxOutbox:        {"max_outbox", "Clients were disconnected for leaving replies unread; look for a hung client, or raise max_outbox or client_timeout."},
	OwnMemory:        {"memory", "New keys, waiters, connections, replies or waiting HTTP requests did not fit; look for locks that are never released, or give the server more memory."},
	StandbyMemory:    {"standby_memory", "New keys or waiters did not fit on a standby; give all nodes the same memory."},
	OpenFiles:        {"open_files", "Connections were rejected or closed before they reached the server; raise the open file limit, or the limit of lock_guard."},
	IdentityQuota:    {"quota", "A client reached its quota or fair share; the recent denials name it."},
	Disk:             {"disk", "New locks were refused, because a stop could not save them on the full disk; free some space."},
}

// ReachedLimit says how often a limit has rejected something since the node was created.
type ReachedLimit struct {
	// Name is the name of the option, if the limit is one. Advice is a sentence for operators.
	Name, Advice string
	Refused      uint64
	// Last is the time of the last rejection, to the second. It is zero if there was none.
	Last time.Time
}

// reminderInterval is the pause between two log lines about one limit.
const reminderInterval = time.Minute

// Reached counts the rejections of each limit. Its methods may be called concurrently.
type Reached struct {
	counts [limits]atomic.Uint64

	mu           sync.Mutex
	seen, logged [limits]sighting
}

// sighting is a count, and when it was first seen.
type sighting struct {
	count uint64
	at    time.Time
}

// Note counts a rejection. It does not block.
func (r *Reached) Note(l Limit) { r.counts[l].Add(1) }

// Set replaces the count of a limit that counts its rejections itself.
func (r *Reached) Set(l Limit, count uint64) { r.counts[l].Store(count) }

// QueueFull implements [lockcore.Shortages].
func (l *Ledger) QueueFull() { l.Reached.Note(MaxWaitersPerKey) }

// NoMemory implements [lockcore.Shortages].
func (l *Ledger) NoMemory(forLock bool) {
	purpose := ForWaiters
	if forLock {
		purpose = ForLocks
	}
	if l.Memory.Fits(purpose) && !l.Memory.fitsStandbys() {
		l.Reached.Note(StandbyMemory)
	} else {
		l.Reached.Note(OwnMemory)
	}
}

// NoteUnread counts a client that is disconnected for its unread replies.
func (l *Ledger) NoteUnread() {
	if l.Memory.Fits(ForReplies) {
		l.Reached.Note(MaxOutbox)
	} else {
		l.Reached.Note(OwnMemory)
	}
}

// ReachedLimits returns all limits, with their rejections so far.
func (l *Ledger) ReachedLimits(now time.Time) []ReachedLimit {
	r := &l.Reached
	r.mu.Lock()
	defer r.mu.Unlock()
	l.sight(now)
	list := make([]ReachedLimit, limits)
	for i, seen := range r.seen {
		list[i] = ReachedLimit{limitTexts[i].name, limitTexts[i].advice, seen.count, seen.at}
	}
	return list
}

// sight dates the new rejections. The caller holds Reached.mu.
func (l *Ledger) sight(now time.Time) {
	r := &l.Reached
	r.Set(MaxKeys, l.Keys.refused.Load())
	r.Set(MaxWaiters, l.Waiters.refused.Load())
	for i := range r.seen {
		if count := r.counts[i].Load(); count > r.seen[i].count {
			r.seen[i] = sighting{count, now}
		}
	}
}

// LogReached logs the limits that have new rejections, each at most once a minute. Call it every second.
func (l *Ledger) LogReached(now time.Time, log *zap.Logger) {
	r := &l.Reached
	r.mu.Lock()
	defer r.mu.Unlock()
	l.sight(now)
	for i, seen := range r.seen {
		if logged := r.logged[i]; seen.count > logged.count && now.Sub(logged.at).Abs() >= reminderInterval {
			log.Warn("a limit was reached", zap.String("event", "limit-reached"), zap.String("limit", limitTexts[i].name),
				zap.Uint64("refused", seen.count-logged.count), zap.String("advice", limitTexts[i].advice))
			r.logged[i] = sighting{seen.count, now}
		}
	}
}
