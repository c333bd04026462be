package oplog

// A fact is how a binary format grows. Any number of them may follow the fixed fields of an entry, a
// record or a frame:
//
//	'+' | length | name | length | value
//
// A reader looks up the names that it knows, and skips the others. So the locks must be safe without
// a fact.
const (
	factMark = '+'
	// MaxFactName and MaxFactValue are the limits of a fact in bytes.
	MaxFactName  = 32
	MaxFactValue = 1 << 20
	// MaxEntryFacts limits all facts of one entry, so that the entry stays below maxEntry.
	MaxEntryFacts = 2 << 10
)

// Facts is a sequence of encoded facts.
type Facts []byte

// AppendFact appends a fact. The name and the value must be within their limits.
func AppendFact(buf []byte, name string, value []byte) []byte {
	buf = append(buf, factMark)
	buf = appendString(buf, name)
	return appendBytes(buf, value)
}

// Get returns the value of the first fact with the name, and reports whether there is one.
func (f Facts) Get(name string) (value []byte, ok bool) {
	r := decoder{rest: f}
	for r.atFact() {
		found, value := r.fact()
		if r.err == nil && string(found) == name {
			return value, true
		}
	}
	return nil, false
}

func (r *decoder) atFact() bool { return len(r.rest) > 0 && r.rest[0] == factMark }

func (r *decoder) fact() (name, value []byte) {
	r.byte()
	name = r.bytes(MaxFactName)
	value = r.bytes(MaxFactValue)
	return name, value
}

// facts consumes the facts at the start of the buffer.
func (r *decoder) facts() Facts {
	start := r.rest
	for r.atFact() {
		r.fact()
	}
	return start[:len(start)-len(r.rest)]
}
