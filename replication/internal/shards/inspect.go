package shards

import (
	"bytes"
	"context"
	"slices"
	"time"

	"github.com/caddylock/caddylock/lockcore"
)

// Lock describes a key that is held or waited for. Of several holders it describes one, by default
// the holder with the greatest token.
type Lock struct {
	Key string
	// Token is 0 if the key has no holder, because all its waiters are disconnected. Holder, Lease,
	// Left and Age are zero then.
	Token  uint64
	Holder lockcore.Owner
	// Lease is the full length of the lease, and Left the remainder. Age is how long the key has
	// been held, or how long a standby has known of the lock.
	Lease, Left, Age time.Duration
	// Waiters is the length of the queue, and Waited how long its first acquire has waited.
	Waiters int
	Waited  time.Duration
	// Limit is how many holders this holder tolerates, and Holders how many the key has.
	Limit   lockcore.Limit
	Holders int
	// Final reports whether the holder is done, and leaves the lock to expire.
	Final bool
}

func lockOf(s *lockcore.Seen) Lock {
	l := Lock{
		Key: string(s.Key), Token: s.Token, Lease: s.Lease, Left: s.Left, Age: s.Age, Waiters: s.Waiters, Waited: s.Waited,
		Limit: s.Limit, Holders: s.Holders, Final: s.Final,
	}
	if s.Owner != nil {
		l.Holder = s.Owner.Named()
	}
	return l
}

// MaxListedHolders bounds the time for which Holders blocks a shard.
const MaxListedHolders = 1000

// HolderPage is a page of one key's holders.
type HolderPage struct {
	// Newest describes the holder with the greatest token, on whichever page it is.
	Newest Lock
	// Locks has one entry for each holder, from the smallest token up.
	Locks []Lock
	// More reports whether a next page exists.
	More bool
}

// Holders returns up to limit holders of a key whose tokens are greater than after.
func (set *Set) Holders(key string, after uint64, limit int) (page HolderPage) {
	limit = min(limit, MaxListedHolders)
	set.Of([]byte(key)).read(func(t *lockcore.Table, at lockcore.Instant) {
		seen, _, _ := t.Look(at, []byte(key), 0)
		page.Newest = lockOf(&seen)
		for _, seen.Held = range t.HoldersAfter(at, []byte(key), after, limit) {
			page.Locks = append(page.Locks, lockOf(&seen))
		}
		page.More = seen.Token < page.Newest.Token
	})
	return page
}

// Listing selects a page of keys.
type Listing struct {
	// Prefix selects the keys that begin with it.
	Prefix string
	// After is the last key of the previous page. It is empty for the first page.
	After string
	// Limit is the size of the page, at least 1.
	Limit int
	// Held and Waiting select keys with or without a holder, and with or without waiters. nil
	// selects both.
	Held, Waiting *bool
	// May narrows the selection further, unless it is nil.
	May KeyFilter
	// Holder selects the keys that one of its clients holds, unless it is nil.
	Holder OwnerFilter
	// Contains selects the keys that have this text anywhere.
	Contains string
}

// KeyFilter selects keys.
type KeyFilter interface {
	// Includes reports whether the key is selected. It runs under a shard's mutex, so it must not
	// block, call the node, or keep the key.
	Includes(key []byte) bool
}

func (l *Listing) matches(key []byte, held, waited bool) bool {
	return len(key) >= len(l.Prefix) && string(key[:len(l.Prefix)]) == l.Prefix &&
		(l.Held == nil || *l.Held == held) && (l.Waiting == nil || *l.Waiting == waited) &&
		bytes.Contains(key, []byte(l.Contains)) && (l.May == nil || l.May.Includes(key))
}

// List returns a page of keys and reports whether more follow. It holds each mutex only briefly,
// and fails only if ctx ends.
func (set *Set) List(ctx context.Context, l Listing) (locks []Lock, more bool, err error) {
	first, cursor, afterPlace := 0, lockcore.Place(0), lockcore.Place(lockcore.End)
	if l.After != "" {
		s := set.Of([]byte(l.After))
		s.mu.Lock()
		afterPlace = s.Table.PlaceOf([]byte(l.After))
		s.mu.Unlock()
		first, cursor = s.index, afterPlace
	}
	sel := selection{Listing: l}
	for i := first; i < Count; i, cursor = i+1, 0 {
		s := &set.shards[i]
		if !sel.enter(ctx, s) {
			continue
		}
		collect := func(seen *lockcore.Seen) {
			switch {
			case i == first && string(seen.Key) <= l.After && s.Table.PlaceOf(seen.Key) == afterPlace:
			// The key shares its place with After, and was on an earlier page.
			case len(locks) == l.Limit:
				more = true
			default:
				locks = append(locks, lockOf(seen))
			}
		}
		for cursor < lockcore.End {
			s.read(func(t *lockcore.Table, at lockcore.Instant) { cursor = t.Scan(at, cursor, sel.matches, collect) })
			if err := ctx.Err(); err != nil {
				return nil, false, err
			}
			if more {
				return locks, true, nil
			}
		}
	}
	return locks, false, nil
}

// Contended returns the top keys by longest wait and by longest queue. A nil filter selects all.
func (set *Set) Contended(limit int, filter func(key []byte) bool) (byWait, byQueue []Lock) {
	set.visitContended(func(s *lockcore.Seen) {
		if filter == nil || filter(s.Key) {
			byWait = rank(byWait, s, limit, func(l Lock) bool { return s.Waited > l.Waited })
			byQueue = rank(byQueue, s, limit, func(l Lock) bool { return s.Waiters > l.Waiters })
		}
	})
	return byWait, byQueue
}

// rank inserts a key into a sorted top list, before the first lock that it beats.
func rank(top []Lock, s *lockcore.Seen, limit int, beats func(Lock) bool) []Lock {
	i := len(top)
	for i > 0 && beats(top[i-1]) {
		i--
	}
	if i >= limit || slices.ContainsFunc(top, func(l Lock) bool { return l.Key == string(s.Key) }) {
		return top
	}
	top = slices.Insert(top, i, lockOf(s))
	return top[:min(len(top), limit)]
}

// visitContended visits every key with waiters other than candidates, some of them twice.
func (set *Set) visitContended(visit func(*lockcore.Seen)) {
	for i := range set.shards {
		s := &set.shards[i]
		for cursor, more := -1, true; more; more = cursor >= 0 {
			s.read(func(t *lockcore.Table, at lockcore.Instant) { cursor = t.Contended(at, cursor, visit) })
		}
	}
}

// Stalls calls visit, under a shard's mutex, for the keys that [lockcore.Table.Stalls] finds. It returns
// the sum of its work.
func (set *Set) Stalls(minAge time.Duration, visit func(*lockcore.Stall)) (work int) {
	var stall lockcore.Stall
	for i := range set.shards {
		for cursor, more := -1, true; more; more = cursor >= 0 {
			set.shards[i].read(func(t *lockcore.Table, at lockcore.Instant) {
				next, read := t.Stalls(at, cursor, minAge, &stall, visit)
				cursor, work = next, work+read
			})
		}
	}
	return work
}

// The kinds of locks, as the API and the audit trail name them.
const (
	KindExclusive = "exclusive"
	KindShared    = "shared"
	KindSemaphore = "semaphore"
)

// KindOf returns the kind of a lock, and for a semaphore the most holders that it tolerates.
func KindOf(limit lockcore.Limit) (kind string, holders uint32) {
	switch {
	case !limit.Shared():
		return KindExclusive, 0
	case limit == lockcore.Unlimited:
		return KindShared, 0
	}
	return KindSemaphore, uint32(limit)
}
