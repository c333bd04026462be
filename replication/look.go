package replication

import (
	"context"
	"slices"
	"time"

	"github.com/caddylock/caddylock/lockcore"
)

// Lock is a key that is held or waited for.
type Lock struct {
	Key string
	// Token is the holder's; 0 if there is none, because all who wait are away. Holder,
	// Lease, Left and Age are unset then.
	Token  uint64
	Holder lockcore.Owner
	// Lease is the length of the lease, Left what is left of it, Age how long the key has
	// been held: on a standby, since it knows of it.
	Lease, Left, Age time.Duration
	// Waiters is how many acquires wait, Waited how long the first of them has.
	Waiters int
	Waited  time.Duration
}

func lockOf(s *lockcore.Seen) Lock {
	l := Lock{
		Key: string(s.Key), Token: s.Token, Lease: s.Lease, Left: s.Left, Age: s.Age, Waiters: s.Waiters, Waited: s.Waited,
	}
	if s.Owner != nil {
		l.Holder = s.Owner.Named()
	}
	return l
}

// Listing says which keys are wished for.
type Listing struct {
	// Prefix is what they begin with.
	Prefix string
	// After is the last key of the page before; empty for the first page.
	After string
	// Limit is how many there may be, at least 1.
	Limit int
	// Held and Waiting choose keys that are held or not, and waited for or not; nil is
	// either.
	Held, Waiting *bool
	// May chooses among the keys that are wished for; nil takes all. It is called while locks
	// are held, so it must neither block nor call the node, and the key is its own for the
	// call only.
	May KeyFilter
}

// KeyFilter selects keys.
type KeyFilter interface {
	// Includes reports whether the key is selected.
	Includes(key []byte) bool
}

func (l *Listing) wants(key []byte, held, waited bool) bool {
	begins := len(key) >= len(l.Prefix) && string(key[:len(l.Prefix)]) == l.Prefix
	return begins && (l.Held == nil || *l.Held == held) && (l.Waiting == nil || *l.Waiting == waited) && (l.May == nil || l.May.Includes(key))
}

// Locks returns a page of the keys that are held or waited for, and whether there are
// more. They come in an order of this node's own, which stays the same until it is
// started anew or takes a new copy: whoever reads page after page finds every key that is
// there all the time exactly once. Each key is of the moment at which it was looked at.
//
// A search among a million keys takes about a second. It fails with ctx, and not otherwise.
func (n *Node) Locks(ctx context.Context, l Listing) (locks []Lock, more bool, err error) {
	first, from := 0, lockcore.Place(0)
	last := lockcore.Place(lockcore.End)
	if l.After != "" {
		first = shardIndex([]byte(l.After))
		last = n.shards[first].placeOf(l.After)
		from = last
	}
	for i := first; i < numShards; i++ {
		s := &n.shards[i]
		for from < lockcore.End {
			from = s.scan(from, &l, func(seen *lockcore.Seen) {
				switch {
				case more:
				case i == first && string(seen.Key) <= l.After && s.table.PlaceOf(seen.Key) == last:
				case len(locks) == l.Limit:
					more = true
				default:
					locks = append(locks, lockOf(seen))
				}
			})
			if err := ctx.Err(); err != nil {
				return nil, false, err
			}
			if more {
				return locks, true, nil
			}
		}
		from = 0
	}
	return locks, false, nil
}

func (s *shard) placeOf(key string) lockcore.Place {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.table.PlaceOf([]byte(key))
}

func (s *shard) scan(from lockcore.Place, l *Listing, see func(*lockcore.Seen)) (next lockcore.Place) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.table.Scan(s.present(), from, l.wants, see)
}

// present is the instant at which the shard is looked at. It is called with the mutex held.
func (s *shard) present() lockcore.Instant { return max(s.latest, s.node.now()) }

// Waiter is an acquire that waits.
type Waiter struct {
	Owner lockcore.Owner
	// Lease is its length once the key is granted, Left what is left of the wait,
	// [lockcore.Forever] without limit, and Age how long it has waited: on a standby,
	// since it knows of it.
	Lease, Left, Age time.Duration
	// Away: its connection is gone. It is passed over until it comes back.
	Away bool
}

// maxQueue is how many waiters of a key are told of. There can be so many that to copy all
// would keep others from their locks.
const maxQueue = 1000

// Lock returns what is known of a key, and who waits for it in which order: the first 1000
// of them. ok is false if nobody holds or waits for it.
func (n *Node) Lock(key string) (lock Lock, queue []Waiter, ok bool) {
	s := n.shardOf([]byte(key))
	s.mu.Lock()
	defer s.mu.Unlock()
	seen, waiting, ok := s.table.Look(s.present(), []byte(key), maxQueue)
	for _, w := range waiting {
		queue = append(queue, Waiter{Owner: w.Owner.Named(), Lease: w.Lease, Left: w.Left, Age: w.Age, Away: w.Away})
	}
	return lockOf(&seen), queue, ok
}

// Contended returns the keys that somebody has waited for longest, and those that most
// wait for: of each at most so many, the first of them first.
func (n *Node) Contended(most int) (longest, crowded []Lock) { return n.ContendedAmong(most, nil) }

// ContendedAmong is Contended among the keys that may chooses, as [Listing.May] does.
func (n *Node) ContendedAmong(most int, may func(key []byte) bool) (longest, crowded []Lock) {
	byWait := func(a, b *Lock) bool { return a.Waited > b.Waited }
	byCrowd := func(a, b *Lock) bool { return a.Waiters > b.Waiters }
	n.contended(func(s *lockcore.Seen) {
		if may != nil && !may(s.Key) {
			return
		}
		longest = rank(longest, s, most, byWait)
		crowded = rank(crowded, s, most, byCrowd)
	})
	return longest, crowded
}

// rank puts a key where it belongs among the first ones.
func rank(list []Lock, s *lockcore.Seen, most int, before func(a, b *Lock) bool) []Lock {
	// Only what has a place is copied.
	l := Lock{Waiters: s.Waiters, Waited: s.Waited}
	if len(list) >= most && (most == 0 || !before(&l, &list[most-1])) {
		return list
	}
	if slices.ContainsFunc(list, func(l Lock) bool { return l.Key == string(s.Key) }) {
		return list // A key that is handed out twice.
	}
	l = lockOf(s)
	at := len(list)
	for at > 0 && before(&l, &list[at-1]) {
		at--
	}
	list = slices.Insert(list, at, l)
	return list[:min(len(list), most)]
}

// contended hands out all keys that are waited for, some of them twice.
func (n *Node) contended(see func(*lockcore.Seen)) {
	for i := range n.shards {
		s := &n.shards[i]
		for place := -1; ; {
			s.mu.Lock()
			place = s.table.Contended(s.present(), place, see)
			s.mu.Unlock()
			if place < 0 {
				break
			}
		}
	}
}
