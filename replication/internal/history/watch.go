package history

import (
	"cmp"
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
	// maxSkipRecords for acquires that do not wait. Clients repeat those in a loop.
	burstLength    = time.Minute
	maxWaitRecords = 100
	maxSkipRecords = 5
)

// watch is what a shard remembers about a key with waiters or with recent records.
type watch struct {
	key    string
	past   pastHolds
	bursts [AlreadyRan + 1]burst
	// quitter is the last waiter that gave up after a long wait, at the time quit.
	quitter *lockcore.Owner
	quit    lockcore.Instant
}

// noteEnd remembers a waiter that gave up.
func (w *watch) noteEnd(kind Kind, waiter *lockcore.Owner, now lockcore.Instant) {
	if kind == TimedOut || kind == Cancelled {
		w.quitter, w.quit = waiter, now
	}
}

// watches are the watches of one shard.
type watches struct {
	list  []*watch
	byKey map[string]*watch
	// last saves the lookup for a key that changes hands quickly.
	last *watch
	// hand is the next candidate for replacement.
	hand int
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
	w := &watch{key: string(key)}
	ws.list[ws.hand], ws.byKey[w.key], ws.last = w, w, w
	return w
}

// prune forgets the holds that delayed no current waiter, and the watches that have nothing left.
func (ws *watches) prune(s *shards.Shard) {
	now := s.Time()
	ws.last = nil
	ws.list = slices.DeleteFunc(ws.list, func(w *watch) bool {
		if seen, _, _ := s.Table.Look(now, []byte(w.key), 0); seen.Waiters > 0 {
			w.past.forgetBefore(now.Add(-seen.Waited))
			return false
		}
		w.past = pastHolds{}
		if slices.ContainsFunc(w.bursts[:], func(b burst) bool { return now < b.until }) {
			return false
		}
		delete(ws.byKey, w.key)
		return true
	})
}

// pastHold is a hold in the shard's time.
type pastHold struct {
	owner  *lockcore.Owner
	token  uint64
	limit  lockcore.Limit
	until  lockcore.Instant
	length time.Duration
	end    End
	// number is the hold's place among the key's ended holds, from 1. Only the longest ones store it.
	number int
}

func pastHoldOf(e *lockcore.Effect, now lockcore.Instant, end End) pastHold {
	return pastHold{owner: e.Owner, token: e.Token, limit: e.Limit, until: now, length: e.Age, end: end}
}

// pastHolds keeps the latest holds of a key, and the longest of those before them.
type pastHolds struct {
	count  int
	latest [maxHolders]pastHold
	// longest is sorted by length, longest first. Its unused places are zero.
	longest [maxHolders]pastHold
}

// next makes room for another hold, and returns its place.
func (p *pastHolds) next() *pastHold {
	p.count++
	oldest := &p.latest[p.count%maxHolders]
	if oldest.length > p.longest[maxHolders-1].length {
		oldest.number = p.count - maxHolders
		p.longest[maxHolders-1] = *oldest
		p.sort()
	}
	return oldest
}

func (p *pastHolds) sort() {
	slices.SortStableFunc(p.longest[:], func(a, b pastHold) int { return cmp.Compare(b.length, a.length) })
}

func (p *pastHolds) forgetBefore(at lockcore.Instant) {
	for i := range p.longest {
		if p.longest[i].until <= at {
			p.longest[i] = pastHold{}
		}
	}
	p.sort()
}

// since returns the known holds that ended after an instant, and how many there were at least.
func (p *pastHolds) since(at lockcore.Instant) (holds []pastHold, count int) {
	note := func(h pastHold, number int) {
		if number > 0 && h.until > at {
			holds, count = append(holds, h), max(count, p.count-number+1)
		}
	}
	for _, h := range p.longest {
		note(h, h.number)
	}
	for number := p.count; number > max(0, p.count-maxHolders); number-- {
		note(p.latest[number%maxHolders], number)
	}
	return holds, count
}

// burst limits the records of one key and kind. The last record counts the acquires beyond the limit.
type burst struct {
	until   lockcore.Instant
	records int
	longest time.Duration
	// similar is nil until the limit is reached.
	similar *atomic.Int64
}

// absorb counts an acquire if the limit is reached, and reports whether it did. It leaves out a wait
// that is much longer than the recorded ones.
func (b *burst) absorb(now lockcore.Instant, waited time.Duration) bool {
	if b.similar == nil || now >= b.until || waited/2 > b.longest {
		return false
	}
	b.similar.Add(1)
	return true
}

// add counts a new record.
func (b *burst) add(now lockcore.Instant, r *Record) {
	if b.records == 0 || now >= b.until {
		*b = burst{until: now.Add(burstLength)}
	}
	b.records++
	b.longest = max(b.longest, r.For)
	if b.records == maxWaitRecords || r.Kind.isSkip() && b.records == maxSkipRecords {
		b.similar = new(atomic.Int64)
		r.similar = b.similar
	}
}
