package history

import (
	"cmp"
	"math/bits"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// maxRoutineKeys is how many keys get a row of their own for one sort of routine record.
const maxRoutineKeys = 5

// Repeats describes the older records that one record stands for.
type Repeats struct {
	// Count is their number, and Since the end of the oldest.
	Count int
	Since time.Time
	// OtherKeys counts their keys, apart from the record's own.
	OtherKeys int
}

// isRoutine reports whether a record is the result of everything working as it should.
func (r *Record) isRoutine() bool {
	if r.interrupted || r.Outcome.Failed() {
		return false
	}
	return r.Kind == Run || r.Kind == AlreadyRan || r.Kind == Granted || r.Kind == Released
}

// standsAlone reports whether a record neither is a repeat nor has any.
func (r *Record) standsAlone() bool {
	return r.Kind == Forced || r.Kind == Deadlock || r.Kind == Doubt || r.By != "" || r.interrupted
}

// likeness is equal for the records that fold into one. Without a key, it names a sort of records.
type likeness struct {
	key     string
	kind    Kind
	outcome wire.Outcome
	limit   lockcore.Limit
	length  int
	noted   bool
}

// notedLikeness is the stricter likeness of the latest records that have a note.
type notedLikeness struct {
	likeness
	note       string
	releasedBy caller
}

func sortOf(r *Record) likeness {
	sort := likeness{kind: r.Kind, outcome: r.Outcome, limit: r.Limit, noted: r.Who.Note != ""}
	if r.Kind <= Cancelled || r.Kind == Released { // A wait of an hour must not hide among waits of seconds.
		sort.length = roughly(r.For)
	}
	return sort
}

// roughly returns the same number for lengths within a factor of four.
func roughly(length time.Duration) int {
	return bits.Len64(uint64(length/time.Second)) / 2 //nolint:gosec // lengths are positive
}

// fold keeps the newest of the records that are alike. records are sorted, newest first. The first
// maxNotes different notes each get a row.
func fold(records []*Record, maxNotes int) (rows []*Record, repeats map[*Record]Repeats) {
	repeats = make(map[*Record]Repeats)
	rowOf := make(map[likeness]*Record)
	rowOfNote := make(map[notedLikeness]*Record)
	rowsOfSort := make(map[likeness][]*Record)

	for _, r := range records {
		if r.standsAlone() {
			rows = append(rows, r)
			continue
		}

		sort := sortOf(r)
		like := sort
		like.key = r.Key
		note := notedLikeness{like, r.Who.Note, callerOf(r.ReleasedBy)}

		row, joins := cmp.Or(rowOfNote[note], rowOf[like]), false
		switch {
		case sort.noted && rowOfNote[note] == nil && len(rowOfNote) < maxNotes:
			row = nil
			rowOfNote[note] = r
		case row == nil && r.isRoutine() && len(rowsOfSort[sort]) > maxRoutineKeys:
			row, joins = rowsOfSort[sort][maxRoutineKeys], true
			rowOf[like] = row
		}

		if row == nil {
			if rowOf[like] == nil {
				rowsOfSort[sort] = append(rowsOfSort[sort], r)
			}
			rowOf[like] = r
			rows = append(rows, r)
			continue
		}

		sum := repeats[row]
		sum.Count += 1 + r.Similar()
		sum.Since = r.Until
		if joins {
			sum.OtherKeys++
		}
		repeats[row] = sum
	}
	return rows, repeats
}
