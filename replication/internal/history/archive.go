package history

import (
	"cmp"
	"maps"
	"slices"
	"sort"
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
	// fingerprints has the fingerprint of each record. It is nil until the first record comes.
	fingerprints map[uint64]struct{}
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

func labelOf(r *Record) label {
	level := int(r.level)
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

// has reports whether the archive has a record or a copy of it.
func (a *archive) has(r *Record) bool {
	_, found := a.fingerprints[r.fingerprint()]
	return found
}

func (a *archive) add(r *Record) {
	if a.fingerprints == nil {
		a.fingerprints = make(map[uint64]struct{})
	}
	a.fingerprints[r.fingerprint()] = struct{}{}

	s, size := a.shelfFor(labelOf(r)), r.bytes()
	place := len(s.records)
	if place > 0 && s.records[place-1].made > r.made {
		place = sort.Search(place, func(i int) bool { return s.records[i].made > r.made })
	}
	s.records = slices.Insert(s.records, place, r)
	s.bytes += size
	a.bytes += size
	a.resize(a.maxBytes)
}

func (a *archive) resize(maxBytes int) {
	for a.maxBytes = maxBytes; a.bytes > maxBytes; {
		s := slices.MaxFunc(a.shelves, func(x, y *shelf) int { return cmp.Compare(x.bytes, y.bytes) })
		oldest := s.records[0]
		size := oldest.bytes()
		a.noteDropped(oldest.Until)
		oldest.origin.index.remove(oldest)
		delete(a.fingerprints, oldest.fingerprint())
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

// capDropped keeps a clock that ran ahead from marking the future as thinned. Every answer would report that loss.
func (a *archive) capDropped(now time.Time) {
	if a.thinnedUntil.After(now) {
		a.thinnedUntil = now
	}
}

// routineLevel is the level from which the waits of HTTP requests are not logged. It begins with the
// 16th record of its sort in an hour. Behind a busy limit, every request waits.
const routineLevel = 2

// keep archives and logs a new record.
func (h *History) keep(r *Record, level int) {
	r.level = uint8(level) //nolint:gosec // it is less than levels
	h.addOwn(r)
	if routine := level >= routineLevel && r.Kind <= AlreadyRan && wire.IsIndependent(r.Who.Client); !routine {
		r.log(h.env.ClientLog())
	}
}

// addOwn archives a record that this process has made.
func (h *History) addOwn(r *Record) {
	h.mu.Lock()
	defer h.mu.Unlock()
	r.made = h.env.Now()
	h.running.adopt(r)
	h.running.index.add(r)
	h.archive.add(r)
}

// Query selects records.
type Query struct {
	// Others selects the other nodes whose records count, by their addresses. Nil selects none. The records that
	// were made at this node's address always count.
	Others func(node string) bool
	// Key selects one key, and Prefix the keys that begin with it, unless they are empty.
	Key, Prefix string
	// Events selects values of [Kind.Event], unless it is empty.
	Events []string
	// May selects the keys that the caller may see. Nil selects all.
	May func(key []byte) bool
	// Since and Until leave out the records that ended earlier or later, unless they are zero.
	Since, Until time.Time
	// Overlap makes Until leave out only the records that began later.
	Overlap bool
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
	case r.Until.Before(q.Since), q.isTooLate(r):
	case q.Routine != nil && *q.Routine != r.isRoutine():
	default:
		return q.May == nil || r.visible(q.May)
	}
	return false
}

func (q *Query) isTooLate(r *Record) bool {
	switch {
	case q.Until.IsZero():
		return false
	case q.Overlap:
		return r.From().After(q.Until)
	}
	return r.Until.After(q.Until)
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
	undone, self := storePeriods(h.undone), h.address
	var byLevel [levels][]*Record
	for _, s := range h.archive.shelves {
		byLevel[s.level] = append(byLevel[s.level], s.records...)
	}
	h.mu.Unlock()
	if page.ThinnedUntil.Before(q.Since) {
		page.ThinnedUntil = time.Time{}
	}
	for i := range byLevel {
		byLevel[i] = slices.DeleteFunc(byLevel[i], func(r *Record) bool {
			return !speaksFor(cmp.Or(r.CopiedFrom(), self), self, q.Others) || !q.selects(r)
		})
		if q.Note != "" {
			byLevel[i] = page.searchNotes(byLevel[i], q.Note, h.env.Wall())
		}
	}
	all := slices.Concat(byLevel[:]...)
	slices.SortFunc(all, newestFirst)
	all = slices.CompactFunc(all, isSameDoubt)
	markUnconfirmed(all, undone)
	if q.Fold { // Before paging, or a later page would repeat what an earlier one has counted.
		all, page.Repeats = foldEachNode(all, self, q.Limit/2)
	}

	all = slices.DeleteFunc(all, func(r *Record) bool { return q.Before != 0 && r.Number >= q.Before })
	page.Records, page.More = all[:min(len(all), q.Limit)], len(all) > q.Limit
	return page
}

func newestFirst(a, b *Record) int { return cmp.Compare(b.Number, a.Number) }

// foldEachNode folds the records of each address apart, as that node itself would. So the rows are the same
// whichever node answers. records and rows are sorted, newest first.
func foldEachNode(records []*Record, self string, maxNotes int) (rows []*Record, repeats map[*Record]Repeats) {
	ofNode := make(map[string][]*Record)
	for _, r := range records {
		node := cmp.Or(r.CopiedFrom(), self)
		ofNode[node] = append(ofNode[node], r)
	}

	repeats = make(map[*Record]Repeats)
	for _, node := range slices.Sorted(maps.Keys(ofNode)) {
		var byLevel [levels][]*Record
		for _, r := range slices.Backward(ofNode[node]) {
			byLevel[r.level] = append(byLevel[r.level], r)
		}
		folded, counts := fold(ofNode[node], maxNotes, busyPrograms(byLevel[:]))
		rows = append(rows, folded...)
		maps.Copy(repeats, counts)
	}
	slices.SortStableFunc(rows, newestFirst)
	return rows, repeats
}
