package wire

// Final tags lie in a range that no counter reaches and few random tags hit.
const (
	firstFinalTag uint64 = 1e19
	finalTags     uint64 = 1e15
)

// FinalTag turns a client's request number into a tag for the last renewal of a lock. It tells the
// server that the holder is done and leaves the lease to expire on purpose. On a release, it
// marks the end of a scheduled run that took longer than its at-least time.
func FinalTag(n uint64) uint64 { return firstFinalTag + n%finalTags }

// IsFinalTag reports whether tag is a result of [FinalTag].
func IsFinalTag(tag uint64) bool { return tag-firstFinalTag < finalTags }

// IsFinal reports whether an R or K says that the holder is done, by its fact or by its tag.
func (r *Request) IsFinal() bool { return r.Final || IsFinalTag(r.Tag) }
