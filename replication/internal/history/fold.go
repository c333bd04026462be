package history

import (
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

// isRoutine reports whether records of this kind are the result of everything working as it should.
func (k Kind) isRoutine() bool { return k == Run || k == AlreadyRan || k == Granted || k == Released }

// likeness is equal for the records that fold into one. Without a key, it names a sort of records.
type likeness struct {
	key     string
	kind    Kind
	outcome wire.Outcome
	limit   lockcore.Limit
	length  int
}

func sortOf(r *Record) likeness {
	sort := likeness{kind: r.Kind, outcome: r.Outcome, limit: r.Limit}
	if r.Kind <= Cancelled || r.Kind == Released { // A wait of an hour must not hide among waits of seconds.
		sort.length = roughly(r.For)
	}
	return sort
}

// roughly returns the same number for lengths within a factor of four.
func roughly(length time.Duration) int {
	return bits.Len64(uint64(length/time.Second)) / 2 //nolint:gosec // lengths are positive
}

// fold keeps the newest of the records that are alike. records are sorted, newest first. A forced
// release, a removal, a deadlock or a doubt is never a repeat.
func fold(records []*Record) (rows []*Record, repeats map[*Record]Repeats) {
	repeats = make(map[*Record]Repeats)
	rowOf := make(map[likeness]*Record)
	rowsOfSort := make(map[likeness][]*Record)

	for _, r := range records {
		sort := sortOf(r)
		like := sort
		like.key = r.Key

		row := rowOf[like]
		joins := row == nil && r.Kind.isRoutine() && len(rowsOfSort[sort]) > maxRoutineKeys
		if joins {
			row = rowsOfSort[sort][maxRoutineKeys]
			rowOf[like] = row
		}

		if row == nil || r.Kind == Forced || r.By != "" || r.Kind == Deadlock || r.Kind == Doubt {
			rowOf[like] = r
			rowsOfSort[sort] = append(rowsOfSort[sort], r)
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
