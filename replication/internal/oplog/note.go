package oplog

import "github.com/caddylock/caddylock/lockcore"

// factNote has the [lockcore.Owner.Note] of a record, or of the entries Granted and Queued.
const factNote = "note"

// maxNote is the length above which a reader skips a note, so that its own entries stay within [MaxEntryFacts].
const maxNote = 1 << 10

func appendNote(buf []byte, o *lockcore.Owner) []byte {
	if o.Note == "" {
		return buf
	}
	return AppendFact(buf, factNote, []byte(o.Note))
}

// cutNote returns the owner with the note among the facts, and the other facts.
func (f Facts) cutNote(owner *lockcore.Owner) (noted *lockcore.Owner, others Facts) {
	r := decoder{rest: f}
	for r.atFact() {
		name, value := r.fact()
		if string(name) != factNote {
			others = AppendFact(others, string(name), value)
		} else if len(value) <= maxNote {
			owner = owner.WithNote(string(value))
		}
	}
	return owner, others
}

// noted consumes the facts after a record, and returns its owner with the note among them.
func (r *decoder) noted(owner *lockcore.Owner) *lockcore.Owner {
	if r.atFact() {
		owner, _ = r.facts().cutNote(owner)
	}
	return owner
}

// carriesNote reports whether an entry of this kind has the note of its owner.
func (k EntryKind) carriesNote() bool { return k == Granted || k == Queued }
