package history

import "time"

// NoteDoubt records that locks may have been lost. A restarted node and its peers report the same
// doubt again. So the record's number comes from since, and readers drop the repeats.
func (h *History) NoteDoubt(since time.Time, cause string) {
	since = since.Truncate(time.Millisecond)
	number := uint64(max(1, since.UnixNano())) //nolint:gosec // it is positive
	h.addOwn(&Record{Number: number, Kind: Doubt, Span: Span{Until: since}, Cause: cause})
}

func isSameDoubt(a, b *Record) bool {
	return a.Kind == Doubt && b.Kind == Doubt && a.Number == b.Number
}
