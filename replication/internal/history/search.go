package history

import (
	"strings"
	"time"
)

// searchNotes returns the records whose client has text in its note. It reuses records.
//
// The acquires that a record only counts have left no note. So they are no matches, and any of them may be
// the one that the caller looks for. The page reports them as dropped.
func (p *Page) searchNotes(records []*Record, text string, now time.Time) []*Record {
	found := records[:0]
	for _, r := range records {
		countsOthers := r.Similar() > 0
		if countsOthers {
			p.noteUnsearched(r, now)
		}
		if !strings.Contains(r.Who.Note, text) {
			continue
		}

		if countsOthers {
			r = new(*r)
			r.similar = nil
		}
		found = append(found, r)
	}
	return found
}

// noteUnsearched extends ThinnedUntil to the latest time at which r can have counted an acquire.
func (p *Page) noteUnsearched(r *Record, now time.Time) {
	last := r.Until.Add(burstLength)
	if last.After(now) {
		last = now
	}
	if last.After(p.ThinnedUntil) {
		p.ThinnedUntil = last
	}
}
