package quota

// FrontEndMemory lets the front ends in a node's process count their own memory in the node's
// budget. Its methods may be called concurrently.
type FrontEndMemory struct{ ledger *Ledger }

// FrontEndMemory returns the front ends' view of the ledger.
func (l *Ledger) FrontEndMemory() *FrontEndMemory { return &FrontEndMemory{l} }

// Add changes the bytes that the front ends use.
func (f *FrontEndMemory) Add(delta int64) { f.ledger.Memory.Add(ForFrontEnds, int(delta)) }

// Available returns the bytes that the node leaves to the front ends, including those that they use.
// 0 means no limit.
func (f *FrontEndMemory) Available() int64 {
	m := &f.ledger.Memory
	limit := m.limit.Load()
	if limit == 0 {
		return 0
	}

	others := m.total.Load() - m.Used(ForFrontEnds)
	return max(limit-others, limit/reserveDivisor, 1)
}

// NoteRefusal counts a request that a front end has refused for lack of memory.
func (f *FrontEndMemory) NoteRefusal() { f.ledger.Reached.Note(OwnMemory) }
