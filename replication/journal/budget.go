package journal

import "cmp"

// smallState is the size of a snapshot up to which the limits below are constant.
const smallState = 8 << 20

// Budget says when to compact a journal. With two segments and two snapshots, the journal then
// stays within eight times the size of its state, or 64 MiB if that is more.
type Budget struct {
	// SmallState replaces the default of 8 MiB in tests, unless it is 0.
	SmallState int64

	snapshotBytes int64
	snapshotItems int
}

// NoteSnapshot records the size of a committed snapshot, and how many locks and waiters it has.
func (b *Budget) NoteSnapshot(bytes int64, items int) {
	b.snapshotBytes, b.snapshotItems = bytes, items
}

// SnapshotBytes returns the size of the last snapshot.
func (b *Budget) SnapshotBytes() int64 { return b.snapshotBytes }

// unit estimates the size of the state from the last snapshot, and from how much it has shrunk.
func (b *Budget) unit(items int) int64 {
	state := b.snapshotBytes
	if items < b.snapshotItems {
		state = state / int64(b.snapshotItems) * int64(items)
	}
	return max(state, cmp.Or(b.SmallState, smallState))
}

// Due reports whether it is time to rotate and to write a snapshot. items is the current number of
// locks and waiters.
func (b *Budget) Due(f *Files, items int) bool {
	unit := b.unit(items)
	return f.Appended() > 2*unit || b.snapshotBytes > 2*unit
}

// SegmentLimit returns the size at which writers have to wait for the compaction.
func (b *Budget) SegmentLimit(items int) int64 { return b.unit(items) * 11 / 4 }
