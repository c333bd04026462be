package history

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
)

// archive keeps records within a number of bytes. When it is full, the shelf that takes the most
// loses its oldest record.
type archive struct {
	shelves         []*shelf
	bytes, maxBytes int
	lastNumber      uint64
	thinnedUntil    time.Time
}

// label says which records share a shelf, and so displace each other.
//
// The level alone is not enough. Every command and HTTP request is a new client, so a flood of them on
// new keys counts as rare. Their names, such as "sh" or "http", do not tell the flood from a deploy either.
// But a client cannot choose its identity, so a flood shrinks another team's shelf only to the size of its own.
type label struct {
	level    int
	failed   bool
	identity string
}

func labelOf(r *Record, level int) label {
	return label{level: level, failed: r.Outcome.Failed(), identity: r.Who.Identity}
}

// shelf has the records of one label, oldest first. It is never empty.
type shelf struct {
	label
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

// shelfFor returns the shelf with a label, and adds it if it is missing.
func (a *archive) shelfFor(l label) *shelf {
	for _, s := range a.shelves {
		if s.label == l {
			return s
		}
	}
	s := &shelf{label: l}
	a.shelves = append(a.shelves, s)
	return s
}

func (a *archive) add(r *Record, level int) {
	s, size := a.shelfFor(labelOf(r, level)), r.bytes()
	s.records = append(s.records, r)
	s.bytes += size
	a.bytes += size
	a.resize(a.maxBytes)
}

func (a *archive) resize(maxBytes int) {
	for a.maxBytes = maxBytes; a.bytes > maxBytes; {
		s := slices.MaxFunc(a.shelves, func(x, y *shelf) int { return cmp.Compare(x.bytes, y.bytes) })
		size := s.records[0].bytes()
		a.noteDropped(s.records[0].Until)
		s.records[0], s.records = nil, s.records[1:]
		s.bytes -= size
		a.bytes -= size
		if len(s.records) == 0 {
			a.shelves = slices.DeleteFunc(a.shelves, func(other *shelf) bool { return other == s })
		}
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
	h.unsaved.records[labelOf(r, level)]++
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
	// rows, but take at most half of Limit, so that they leave room for older incidents. The notes of
	// a busy program get none of these rows.
	Fold bool
	// Before leaves out the records from this number on, unless it is 0.
	Before uint64
	Limit  int
	// Contains selects the keys that have this text anywhere.
	Contains string
	// Note selects the records whose own client has this text anywhere in its note.
	Note string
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
	var byLevel [levels][]*Record
	for _, s := range h.archive.shelves {
		byLevel[s.level] = append(byLevel[s.level], s.records...)
	}
	h.mu.Unlock()
	if page.ThinnedUntil.Before(q.Since) {
		page.ThinnedUntil = time.Time{}
	}
	for i := range byLevel {
		byLevel[i] = slices.DeleteFunc(byLevel[i], func(r *Record) bool { return !q.selects(r) })
		if q.Note != "" {
			byLevel[i] = page.searchNotes(byLevel[i], q.Note, h.env.Wall())
		}
	}
	all := slices.Concat(byLevel[:]...)
	slices.SortFunc(all, func(a, b *Record) int { return cmp.Compare(b.Number, a.Number) })
	all = slices.CompactFunc(all, isSameDoubt)
	markUnconfirmed(all, undone)
	if q.Fold { // Before paging, or a later page would repeat what an earlier one has counted.
		all, page.Repeats = fold(all, q.Limit/2, busyPrograms(byLevel[:]))
	}

	all = slices.DeleteFunc(all, func(r *Record) bool { return q.Before != 0 && r.Number >= q.Before })
	page.Records, page.More = all[:min(len(all), q.Limit)], len(all) > q.Limit
	return page
}
