package history

import (
	"cmp"
	"math/bits"
	"slices"
	"strings"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
)

const (
	// levels is the number of levels. From one level to the next, records are four times as frequent.
	levels = 7
	// crowded is the count in one hour from which records are of the last level.
	crowded = 1 << (2 * (levels - 1))
	// crowdSlots is the number of counters for keys, and for clients.
	crowdSlots = 2048
)

// crowd estimates how frequent a record is. It counts the records of this hour that have the same
// kind, a similar length, and the same key or the same client.
type crowd struct {
	until         lockcore.Instant
	keys, clients [crowdSlots]uint16
}

// count counts the record of an effect, and returns its level.
func (c *crowd) count(now lockcore.Instant, kind Kind, e *lockcore.Effect) (level int) {
	if now >= c.until {
		*c = crowd{until: now.Add(time.Hour)}
	}
	class := hash(0, []byte{byte(kind), byte(roughly(e.Age))}) //nolint:gosec // it is at most 32
	key := &c.keys[hash(class, e.Key)%crowdSlots]
	client := &c.clients[hash(class, cmp.Or(e.Owner.Client, e.Owner.Addr))%crowdSlots]
	// Stop at the last level, or one client's million keys would fill the counters of all keys.
	if max(*key, *client) < crowded {
		*key++
		*client++
	}
	return (bits.Len16(max(*key, *client)) - 1) / 2
}

// hash continues an FNV-1a hash. It has no random seed, so that a simulation can be repeated.
func hash[T string | []byte](sum uint32, text T) uint32 {
	for i := range len(text) {
		sum = (sum ^ uint32(text[i])) * 16777619
	}
	return sum ^ sum>>16
}

// archive keeps records within a number of bytes. When it is full, the level that takes the most
// loses its oldest record.
type archive struct {
	levels          [levels]shelf
	bytes, maxBytes int
	lastNumber      uint64
	thinnedUntil    time.Time
}

// shelf has the records of one level, oldest first.
type shelf struct {
	records []*Record
	bytes   int
}

// nextNumber returns the number of a record that is made now. Numbers grow unless the clock is set back
// by over a minute. Then they follow the clock, so that they do not stay ahead of the other nodes' numbers.
func (a *archive) nextNumber(now time.Time) uint64 {
	number := uint64(max(1, now.UnixNano())) //nolint:gosec // it is positive
	if number <= a.lastNumber && a.lastNumber-number < uint64(time.Minute) {
		number = a.lastNumber + 1
	}
	a.lastNumber = number
	return number
}

func (a *archive) add(r *Record, level int) {
	s, size := &a.levels[level], r.bytes()
	s.records = append(s.records, r)
	s.bytes += size
	a.bytes += size
	a.resize(a.maxBytes)
}

func (a *archive) resize(maxBytes int) {
	for a.maxBytes = maxBytes; a.bytes > maxBytes; {
		s := &a.levels[0]
		for i := range a.levels {
			if a.levels[i].bytes >= s.bytes {
				s = &a.levels[i]
			}
		}
		size := s.records[0].bytes()
		a.noteDropped(s.records[0].Until)
		s.records[0], s.records = nil, s.records[1:]
		s.bytes -= size
		a.bytes -= size
	}
}

func (a *archive) noteDropped(at time.Time) {
	if at.After(a.thinnedUntil) {
		a.thinnedUntil = at
	}
}

// routineLevel is the level from which the waits of HTTP requests are not logged. It begins with the
// 16th record of its sort in an hour. Behind a busy limit, every request waits.
const routineLevel = 2

// keep archives and logs a new record.
func (h *History) keep(r *Record, level int) {
	h.mu.Lock()
	h.archive.add(r, level)
	h.unsaved.records[level]++
	h.mu.Unlock()
	if routine := level >= routineLevel && r.Kind <= AlreadyRan && wire.IsIndependent(r.Who.Client); !routine {
		r.log(h.env.ClientLog())
	}
}

// Query selects records.
type Query struct {
	// Key selects one key, and Prefix the keys that begin with it, unless they are empty.
	Key, Prefix string
	// Events selects values of [Kind.Event], unless it is empty.
	Events []string
	// May selects the keys that the caller may see. Nil selects all.
	May func(key []byte) bool
	// Since and Until leave out the records that ended earlier or later, unless they are zero.
	Since, Until time.Time
	// Routine selects only the routine records, or only the others, unless it is nil.
	Routine *bool
	// Fold lets the newest of the records that are alike stand for them all. The latest notes keep their own
	// rows, but take at most half of Limit, so that they leave room for older incidents.
	Fold bool
	// Before leaves out the records from this number on, unless it is 0.
	Before uint64
	Limit  int
	// Contains selects the keys that have this text anywhere.
	Contains string
}

func (q *Query) selects(r *Record) bool {
	switch {
	case q.Key != "" && !r.isAbout(q.Key), !strings.HasPrefix(r.Key, q.Prefix), !strings.Contains(r.Key, q.Contains):
	case len(q.Events) > 0 && !slices.Contains(q.Events, r.Kind.Event()):
	case r.Until.Before(q.Since), !q.Until.IsZero() && r.Until.After(q.Until):
	case q.Routine != nil && *q.Routine != r.isRoutine():
	default:
		return q.May == nil || r.visible(q.May)
	}
	return false
}

// Page is the result of a [Query].
type Page struct {
	// Records are the newest that match, newest first. More reports whether older ones match too.
	Records []*Record
	More    bool
	// Repeats says what the records stand for after Query.Fold.
	Repeats map[*Record]Repeats
	// ThinnedUntil is the end of the newest record that was dropped. It is zero if that is before
	// Query.Since.
	ThinnedUntil time.Time
	// Bytes is the memory of all records.
	Bytes int
}

// Records returns the records that a query selects.
func (h *History) Records(q Query) Page {
	h.awaitLoaded()
	h.collectBriefRuns()
	h.SettlePools()
	h.mu.Lock()
	page := Page{Bytes: h.archive.bytes, ThinnedUntil: h.archive.thinnedUntil}
	undone := slices.Clone(h.undone)
	var all []*Record
	for i := range h.archive.levels {
		all = append(all, h.archive.levels[i].records...)
	}
	h.mu.Unlock()
	if page.ThinnedUntil.Before(q.Since) {
		page.ThinnedUntil = time.Time{}
	}
	all = slices.DeleteFunc(all, func(r *Record) bool { return !q.selects(r) })
	slices.SortFunc(all, func(a, b *Record) int { return cmp.Compare(b.Number, a.Number) })
	all = slices.CompactFunc(all, isSameDoubt)
	markUnconfirmed(all, undone)
	if q.Fold { // Before paging, or a later page would repeat what an earlier one has counted.
		all, page.Repeats = fold(all, q.Limit/2)
	}

	all = slices.DeleteFunc(all, func(r *Record) bool { return q.Before != 0 && r.Number >= q.Before })
	page.Records, page.More = all[:min(len(all), q.Limit)], len(all) > q.Limit
	return page
}
