package history

import "time"

// NoteDoubt records that locks may have been lost. A restarted node and its peers report the same
// doubt again. So the record's number comes from since, and readers drop the repeats.
func (h *History) NoteDoubt(since time.Time, cause string) {
	since = since.Truncate(time.Millisecond)
	number := uint64(max(1, since.UnixNano())) //nolint:gosec // it is positive
	r := &Record{Number: number, Kind: Doubt, Span: Span{Until: since}, Cause: cause}

	h.mu.Lock()
	defer h.mu.Unlock()
	h.archive.add(r, 0)
	h.unsaved.records[labelOf(r, 0)]++
}

func isSameDoubt(a, b *Record) bool {
	return a.Kind == Doubt && b.Kind == Doubt && a.Number == b.Number
}
