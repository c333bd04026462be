package history

import (
	"cmp"
	"math/bits"
	"slices"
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
	// OtherKeys, OtherClients and OtherNotes count their keys, clients and notes, apart from the record's own.
	// Each run of a command has a new ID, so clients with the same identity, name and machine count as one.
	OtherKeys, OtherClients, OtherNotes int
}

// isRoutine reports whether a record is the result of everything working as it should.
func (r *Record) isRoutine() bool {
	if r.interrupted || r.Outcome.Failed() {
		return false
	}
	return r.Kind == Run || r.Kind == AlreadyRan || r.Kind == Granted || r.Kind == Released || r.isShortRefusal()
}

// isShortRefusal reports whether a record has a note, and is a short wait that timed out or a try that only
// short holds refused. A limit is there to refuse those. The bound is fixed and follows from the record alone,
// so every node gives a copy the same verdict.
func (r *Record) isShortRefusal() bool {
	isLong := func(h Hold) bool { return h.For >= time.Second }
	switch {
	case r.Who.Note == "":
		return false
	case r.Kind == Skipped:
		return !slices.ContainsFunc(r.Holders, isLong) && !slices.ContainsFunc(r.PoolHolders, isLong)
	}
	return r.Kind == TimedOut && r.For < time.Second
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
	cause   string
	// routine keeps a short refusal from standing for a long one.
	routine bool
	// busy keeps the notes of busy programs from standing for other notes.
	busy bool
}

// notedLikeness is the stricter likeness of the latest records that have a note.
type notedLikeness struct {
	likeness
	note       string
	releasedBy caller
}

// foldedNote is a note among the records that a row stands for.
type foldedNote struct {
	row  *Record
	note string
}

// foldedClient is a client among the records that a row stands for.
type foldedClient struct {
	row    *Record
	client caller
}

func sortOf(r *Record) likeness {
	sort := likeness{kind: r.Kind, outcome: r.Outcome, limit: r.Limit, noted: r.Who.Note != "", cause: r.Cause, routine: r.isRoutine()}
	if r.Kind <= Cancelled || r.Kind == Released { // A wait of an hour must not hide among waits of seconds.
		sort.length = roughly(r.For)
	}
	return sort
}

// roughly returns the same number for lengths within a factor of four.
func roughly(length time.Duration) int {
	return bits.Len64(uint64(length/time.Second)) / 2 //nolint:gosec // lengths are positive
}

// busyLevel begins with the 64th record of its sort in an hour.
const busyLevel = 3

// busyPrograms returns the programs that have most of their notes at busyLevel or above. A note that is
// repeated on one key counts once, because it takes only one row.
func busyPrograms(byLevel [][]*Record) map[program]bool {
	type keyNote struct{ key, note string }
	seen := make(map[keyNote]bool)
	lead := make(map[program]int)
	busy := make(map[program]bool)

	for level, records := range byLevel {
		for _, r := range records {
			note := keyNote{r.Key, r.Who.Note}
			if r.Who.Note == "" || seen[note] {
				continue
			}
			seen[note] = true

			p := programOf(&r.Who)
			if level >= busyLevel {
				lead[p]++
			} else {
				lead[p]--
			}
			busy[p] = lead[p] > 0
		}
	}
	return busy
}

// fold keeps the newest of the records that are alike. records are sorted, newest first. The first
// maxNotes different notes each get a row, unless their program is busy.
func fold(records []*Record, maxNotes int, busy map[program]bool) (rows []*Record, repeats map[*Record]Repeats) {
	repeats = make(map[*Record]Repeats)
	rowOf := make(map[likeness]*Record)
	rowOfNote := make(map[notedLikeness]*Record)
	rowsOfSort := make(map[likeness][]*Record)
	counted := make(map[foldedNote]bool)
	countedClients := make(map[foldedClient]bool)

	for _, r := range records {
		if r.standsAlone() {
			rows = append(rows, r)
			continue
		}

		sort := sortOf(r)
		sort.busy = sort.noted && busy[programOf(&r.Who)]
		like := sort
		like.key = r.Key
		note := notedLikeness{like, r.Who.Note, callerOf(r.ReleasedBy)}

		row, joins := cmp.Or(rowOfNote[note], rowOf[like]), false
		switch {
		case sort.noted && !sort.busy && rowOfNote[note] == nil && len(rowOfNote) < maxNotes:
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
		if other := (foldedNote{row, r.Who.Note}); other.note != row.Who.Note && !counted[other] {
			counted[other] = true
			sum.OtherNotes++
		}
		if !isSameCaller(&r.Who, &row.Who) {
			other := foldedClient{row, callerOf(&r.Who)}
			if !countedClients[other] {
				countedClients[other] = true
				sum.OtherClients++
			}
		}
		repeats[row] = sum
	}
	return rows, repeats
}
