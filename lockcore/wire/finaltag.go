package wire

// The clients of release 0.19 mark a request as final by a tag in this range, and not by the fact.
const (
	firstFinalTag uint64 = 1e19
	finalTags     uint64 = 1e15
)

// IsFinal reports whether an R or K says that the holder is done, by its fact or by its tag. The expiry
// that follows such a renewal is planned.
func (r *Request) IsFinal() bool { return r.Final || r.Tag-firstFinalTag < finalTags }
