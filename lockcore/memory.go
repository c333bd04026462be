package lockcore

import "math/bits"

// Memory limits the memory for locks and waiters across a node's tables. A table reserves memory in
// steps, and asks for more only when its reservation is used up.
type Memory interface {
	// Use changes a table's reservations by the given numbers of bytes, which may be negative.
	Use(locks, waiters int)
	// LockFits and WaiterFits report whether a table may reserve more for a new lock or waiter.
	LockFits() bool
	WaiterFits() bool
}

// Estimated sizes in bytes. TestMemoryIsCounted compares them with the real heap.
//
// The active node decides by its own estimate whether the locks fit the memory of its standbys, which
// may run another release. So no figure may fall below what any supported release needs.
const (
	// pageBytes covers a full page, the index slots of its locks, and keys of up to maxShortKey bytes.
	// This release has pageKeyRoom of it left for the keys.
	pageBytes   = 16_584
	maxShortKey = 26
	pageKeyRoom = 6 << 10
	// longBytes covers a slice for each key of a page with longer keys. This release needs none.
	longBytes = perPage * 3 * bits.UintSize / 8
	// ownerBytes covers an owner and its strings. Each page pays for every slot of its owner list,
	// including vacant ones.
	ownerBytes = 160
	// queueBytes covers the queue of one key.
	queueBytes = 128
	// shareBytes covers a shared holder's tree node and map entries.
	shareBytes = 200
	// memoryStep is the unit in which a table reserves memory.
	memoryStep = 16 << 10
)

// WaiterBytes is the estimated memory of one waiter, with its owner and its entries in heaps and
// maps.
const WaiterBytes = 416

// LockBytes estimates the memory of a lock whose key has the given length.
func LockBytes(key int) int {
	if key <= maxShortKey {
		return pageBytes / perPage
	}
	return (pageBytes+longBytes)/perPage + roundedUp(key)
}

// roundedUp estimates the allocator's size class for a length.
func roundedUp(bytes int) int { return bytes + bytes/8 }

// longKeyBytes is what a long key counts: its size as an allocation of its own.
func longKeyBytes(length int) int {
	const allocatorStep = 16
	return (cellSizeFor(length) + allocatorStep - 1) &^ (allocatorStep - 1)
}

func (s *slab) countLongKey(p *page, length int) {
	if !p.hadLongKey {
		p.hadLongKey = true
		s.bytes += longBytes
	}
	s.countKeyRoom(longKeyBytes(length))
}

func (s *slab) countKeyRoom(bytes int) {
	s.bytes += bytes
	s.keyRoom += bytes
}

// estimate returns the slab's memory. The key store exceeds its room only if many blocks are nearly empty.
func (s *slab) estimate() int { return s.bytes + max(s.keys.bytes-s.keyRoom, 0) }

// bytes estimates the memory of a page, excluding its long keys.
func (p *page) bytes() int {
	bytes := pageBytes + len(p.owners)*ownerBytes
	if p.hadLongKey {
		bytes += longBytes
	}
	return bytes
}

// needs returns the additional memory that a lock for the key would take.
func (s *slab) needs(key []byte) (bytes int) {
	if len(s.open) == 0 && s.empty == nil {
		bytes = pageBytes
	}
	if len(key) > maxShortKey {
		bytes += roundedUp(len(key))
	}
	return bytes
}

// reservation is the number of bytes that a table has reported to Memory. It is at least the actual
// use.
type reservation int

// adjust fits the reservation to bytes and returns the change. It shrinks with a delay, so that
// adding and removing one lock does not change it each time.
func (n *reservation) adjust(bytes int) (change int) {
	if bytes <= int(*n) && bytes > int(*n)-2*memoryStep {
		return 0
	}
	steps := (bytes + memoryStep - 1) / memoryStep
	change = steps*memoryStep - int(*n)
	*n += reservation(change)
	return change
}

// reportMemory must be called whenever the table's memory use may have changed.
func (t *Table) reportMemory() {
	if t.limits.Memory == nil {
		return
	}
	locks := t.lockMemory.adjust(t.lockBytes())
	waiters := t.waiterMemory.adjust(t.waiterBytes())
	if locks != 0 || waiters != 0 {
		t.limits.Memory.Use(locks, waiters)
	}
}

// lockFits reports whether there is memory for a slot with the key, and for extra bytes.
func (t *Table) lockFits(key []byte, extra int) bool {
	return t.limits.Memory == nil ||
		t.lockBytes()+t.locks.needs(key)+extra <= int(t.lockMemory) || t.limits.Memory.LockFits()
}

func (t *Table) lockBytes() int {
	return t.locks.estimate() + t.shares*shareBytes + t.holderNotes
}

// waiterFits reports whether there is memory for one more waiter, and for extra bytes.
func (t *Table) waiterFits(extra int) bool {
	return t.limits.Memory == nil ||
		t.waiterBytes()+WaiterBytes+queueBytes+extra <= int(t.waiterMemory) || t.limits.Memory.WaiterFits()
}

func (t *Table) waiterBytes() int {
	return t.waiters*WaiterBytes + len(t.queues)*queueBytes + t.demandBytes + t.waiterNotes
}

type ignoredShortages struct{}

func (ignoredShortages) NoMemory(bool) {}
func (ignoredShortages) QueueFull()    {}

func (t *Table) shortages() Shortages {
	if t.limits.Shortages == nil {
		return ignoredShortages{}
	}
	return t.limits.Shortages
}
