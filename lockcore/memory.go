package lockcore

import "unsafe"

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
const (
	// leaseBytes covers a lock's deadline and index slot, including their spare capacity.
	leaseBytes = 44
	// pageBytes covers a full page, rounded up as the allocator does.
	pageBytes = int(unsafe.Sizeof(page{}))*21/20 + int(unsafe.Sizeof(pageRefs{})) + perPage*leaseBytes
	// longBytes covers a page's array of long keys.
	longBytes = perPage * int(unsafe.Sizeof([]byte{}))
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
	if key <= maxInlineKey {
		return pageBytes / perPage
	}
	return (pageBytes+longBytes)/perPage + roundedUp(key)
}

// roundedUp estimates the allocator's size class for a length.
func roundedUp(bytes int) int { return bytes + bytes/8 }

// bytes estimates the memory that a page refers to, excluding the keys themselves.
func (r *pageRefs) bytes() int {
	bytes := len(r.owners) * ownerBytes
	if r.long != nil {
		bytes += longBytes
	}
	return bytes
}

// needs returns the additional memory that a lock for the key would take.
func (s *slab) needs(key []byte) (bytes int) {
	if len(s.open) == 0 && s.empty == nil {
		bytes = pageBytes
	}
	if len(key) > maxInlineKey {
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

// lockFits reports whether there is memory for a lock of the key. It evicts the idle locks if
// necessary.
func (t *Table) lockFits(key []byte) bool {
	if t.limits.Memory == nil || t.lockFitsNow(key) {
		return true
	}
	for _, l := range t.idle.slots {
		if l != nil {
			t.idle.remove(l)
			t.forget(l)
		}
	}
	if len(t.effects) == 0 { // Effects may point at the keys of forgotten locks.
		t.freeForgotten()
	}
	return t.lockFitsNow(key)
}

func (t *Table) lockFitsNow(key []byte) bool {
	return t.lockBytes()+t.locks.needs(key) <= int(t.lockMemory) || t.limits.Memory.LockFits()
}

// shareFits reports whether there is memory for one more shared holder. It evicts no idle lock,
// because the key's own lock may be one.
func (t *Table) shareFits(key []byte) bool {
	return t.limits.Memory == nil ||
		t.lockBytes()+t.locks.needs(key)+shareBytes <= int(t.lockMemory) || t.limits.Memory.LockFits()
}

func (t *Table) lockBytes() int {
	return t.locks.bytes + t.shares*shareBytes
}

// waiterFits reports whether there is memory for one more waiter.
func (t *Table) waiterFits() bool {
	return t.limits.Memory == nil ||
		t.waiterBytes()+WaiterBytes+queueBytes <= int(t.waiterMemory) || t.limits.Memory.WaiterFits()
}

func (t *Table) waiterBytes() int { return t.waiters*WaiterBytes + len(t.queues)*queueBytes }

type ignoredShortages struct{}

func (ignoredShortages) NoMemory(bool) {}
func (ignoredShortages) QueueFull()    {}

func (t *Table) shortages() Shortages {
	if t.limits.Shortages == nil {
		return ignoredShortages{}
	}
	return t.limits.Shortages
}
