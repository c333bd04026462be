package history

import (
	"hash/maphash"
	"slices"
	"sync/atomic"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/shards"
)

const (
	// maxWatches is how many keys a shard watches. A wait for another key names only the holders
	// at its end.
	maxWatches = 64
	// burstLength is the time in which one key gets at most maxWaitRecords for each outcome, and
	// maxSkipRecords for acquires that do not wait and bring no new note. Clients repeat those in a loop.
	burstLength    = time.Minute
	maxWaitRecords = 100
	maxSkipRecords = 5
	// maxNotedRecords is the limit for a wait with a note, and for a skip with a new note. Support looks for
	// each of a gateway's customers, and an acquire that is only counted loses its note.
	maxNotedRecords = 1000
)

// watch is what a shard remembers about a key with waiters or with recent records.
type watch struct {
	key string
	trace
	// bursts has a burst for each kind. notedBursts is for the refusals that are recorded only for their notes.
	// Most keys have none, and leave it nil.
	bursts      [AlreadyRan + 1]burst
	notedBursts []burst
	// decision is the number of the last decision that changed the key.
	decision uint64
	change   change
}

func (w *watch) burstFor(kind Kind, onlyNoted bool) *burst {
	if !onlyNoted {
		return &w.bursts[kind]
	}
	if w.notedBursts == nil {
		w.notedBursts = make([]burst, len(w.bursts))
	}
	return &w.notedBursts[kind]
}

// watches are the watches of one shard.
type watches struct {
	list  []*watch
	byKey map[string]*watch
	// last saves the lookup for a key that changes hands quickly.
	last *watch
	// hand is the next candidate for replacement.
	hand int
	// missedAt is when a key with waiters last found no room.
	missedAt time.Duration
}

// blank returns a watch that knows nothing yet, and is not in the list.
func (ws *watches) blank(key []byte) *watch {
	return &watch{key: string(key), trace: trace{blindUntil: ws.missedAt}, change: noChange()}
}

// find returns the key's watch, or nil.
func (ws *watches) find(key []byte) *watch {
	if ws.last == nil || ws.last.key != string(key) {
		ws.last = ws.byKey[string(key)]
	}
	return ws.last
}

// add starts to watch a key. It returns nil if there is no room, because it never replaces a watch
// that knows past holders.
func (ws *watches) add(key []byte) *watch {
	if len(ws.list) < maxWatches {
		ws.hand, ws.list = len(ws.list), append(ws.list, nil)
	} else if ws.hand = (ws.hand + 1) % maxWatches; ws.list[ws.hand].past.count == 0 {
		delete(ws.byKey, ws.list[ws.hand].key)
	} else {
		return nil
	}
	if ws.byKey == nil {
		ws.byKey = make(map[string]*watch)
	}
	w := ws.blank(key)
	ws.list[ws.hand], ws.byKey[w.key], ws.last = w, w, w
	return w
}

// prune forgets what has delayed no current waiter, and the watches that have nothing left. pooledSince is
// from [shards.Pools.AwaitedSince].
func (ws *watches) prune(s *shards.Shard, pooledSince map[string]lockcore.Instant) {
	now := s.Time()
	ws.last = nil
	ws.list = slices.DeleteFunc(ws.list, func(w *watch) bool {
		since, pooled := pooledSince[w.key]
		if !pooled {
			since = lockcore.Never
		}
		if seen, _, _ := s.Table.Look(now, []byte(w.key), 0); seen.Waiters > 0 {
			since = min(since, s.NodeTime().Add(-seen.Waited))
		}
		if since != lockcore.Never {
			w.forgetBefore(time.Duration(since))
			return false
		}

		w.trace = trace{}
		goesOn := func(b burst) bool { return now < b.until }
		if slices.ContainsFunc(w.bursts[:], goesOn) || slices.ContainsFunc(w.notedBursts, goesOn) {
			return false
		}
		delete(ws.byKey, w.key)
		return true
	})
}

// burst limits the records of one key and kind. The record that reaches a limit first counts the acquires
// beyond it.
type burst struct {
	until   lockcore.Instant
	records int
	longest time.Duration
	// notes has a hash of each note that a recorded skip had. Only the other skips count towards maxSkipRecords.
	notes map[uint64]struct{}
	// similar is nil until a limit is reached.
	similar *atomic.Int64
}

var noteSeed = maphash.MakeSeed()

// absorb counts an acquire if the limit is reached, and reports whether it did. It leaves out a wait
// that is much longer than the recorded ones.
func (b *burst) absorb(now lockcore.Instant, waited time.Duration) bool {
	if b.similar == nil || now >= b.until || waited/2 > b.longest {
		return false
	}
	b.similar.Add(1)
	return true
}

// takesNote reports whether an acquire is a skip with a new note, and the burst has room for it.
func (b *burst) takesNote(kind Kind, note string) bool {
	if !kind.isSkip() || note == "" || b.records >= maxNotedRecords {
		return false
	}
	_, repeated := b.notes[maphash.String(noteSeed, note)]
	return !repeated
}

// add counts a new record.
func (b *burst) add(now lockcore.Instant, r *Record) {
	if b.records == 0 || now >= b.until {
		*b = burst{until: now.Add(burstLength)}
	}
	if b.takesNote(r.Kind, r.Who.Note) {
		if b.notes == nil {
			b.notes = make(map[uint64]struct{})
		}
		b.notes[maphash.String(noteSeed, r.Who.Note)] = struct{}{}
	}

	b.records++
	b.longest = max(b.longest, r.For)
	if b.similar == nil && b.isFullWith(r) {
		b.similar = new(atomic.Int64)
		r.similar = b.similar
	}
}

// isFullWith reports whether the burst has reached a limit, if r is its last record.
func (b *burst) isFullWith(r *Record) bool {
	switch {
	case b.records >= maxNotedRecords:
		return true
	case r.Kind.isSkip():
		return b.records-len(b.notes) >= maxSkipRecords
	}
	return r.Who.Note == "" && b.records >= maxWaitRecords
}
