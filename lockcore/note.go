package lockcore

// A note belongs to the [Owner] of an acquire, so a lock without one needs no room for it. It also follows
// the owner from the queue to the grant, into every effect, and through snapshots and merges.

// WithNote returns an owner that is the same client, and has this note. It does not change o.
func (o *Owner) WithNote(note string) *Owner {
	if note == o.Note {
		return o
	}
	noted := *o
	noted.Note = note
	return &noted
}

// noteOverhead covers the allocator's rounding of a short note, and also a note's framing in a snapshot.
const noteOverhead = 16

// noteBytes estimates the memory of the owner's note.
func (o *Owner) noteBytes() int {
	if o.Note == "" {
		return 0
	}
	return noteOverhead + roundedUp(len(o.Note))
}

// extraBytes is what a note adds to a holder, which then shares its owner with no other. o may be nil.
func (o *Owner) extraBytes() int {
	if o == nil || o.Note == "" {
		return 0
	}
	return ownerBytes + o.noteBytes()
}
