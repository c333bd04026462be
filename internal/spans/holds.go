package spans

// Holds has the times for which one key was held, by the most holders that each holder tolerated. Both 0
// and 1 mean an exclusive holder.
type Holds map[uint32][]Span

// Add adds one hold. The caller must not add it twice.
func (h Holds) Add(limit uint32, s Span) { h[limit] = append(h[limit], s) }

// NoRoom returns the time in which the holds kept out an acquire with this limit. A missing hold can only
// make the result shorter.
func (h Holds) NoRoom(limit uint32) (full Set) {
	var all []Span
	for _, holds := range h {
		all = append(all, holds...)
	}
	for tolerated, holds := range h {
		if most := int64(max(1, min(limit, tolerated))); most <= int64(len(all)) {
			full = full.Plus(AtLeast(int(most), all).Within(holds...)...)
		}
	}
	return full
}
