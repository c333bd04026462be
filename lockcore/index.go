package lockcore

import "hash/maphash"

// index maps keys to locks. It is a hash table with linear probing. A Go map would cost up to 50
// bytes more per lock, because it stores each key and grows by doubling, and it would never free
// memory after a peak.
//
// An index is at most 7/8 full and resizes by a factor of 1.5, so its slots cost 9 to 14 bytes per
// lock.
//
// The hash is seeded, so that clients cannot choose colliding keys. No decision depends on it.
type index struct {
	seed maphash.Seed
	// A lock is in its home slot or in the unbroken run of slots after it.
	slots []slot
	count int
	slab
}

// slot has no pointers, so the garbage collector does not scan it.
type slot struct {
	hash uint32
	// id is the lock's ID in the slab, or 0 in an empty slot.
	id uint32
}

const minIndexSlots = 64

func newIndex() *index {
	return &index{seed: maphash.MakeSeed(), slots: make([]slot, minIndexSlots), slab: newSlab()}
}

// find returns the lock of the key, or nil.
func (x *index) find(key []byte) *lock {
	hash := x.hash(key)
	for i := x.home(hash); x.slots[i].id != 0; i = x.after(i) {
		if x.slots[i].hash == hash {
			if l := x.at(x.slots[i].id); string(x.key(l)) == string(key) {
				return l
			}
		}
	}
	return nil
}

// add creates the lock for a key that is not in the index.
func (x *index) add(key []byte) *lock {
	if (x.count+1)*8 > len(x.slots)*7 {
		x.resize(len(x.slots) + len(x.slots)/2)
	}
	l := x.alloc(key)
	x.put(slot{x.hash(key), l.id})
	x.count++
	return l
}

// remove deletes a lock and shifts later slots of the run back to close the gap. The lock stays
// readable until the slab frees it.
func (x *index) remove(l *lock) {
	gap := x.home(x.hash(x.key(l)))
	for x.slots[gap].id != l.id {
		gap = x.after(gap)
	}
	for i := x.after(gap); x.slots[i].id != 0; i = x.after(i) {
		if home := x.home(x.slots[i].hash); x.distance(home, i) >= x.distance(gap, i) {
			x.slots[gap] = x.slots[i]
			gap = i
		}
	}
	x.slots[gap] = slot{}
	x.count--
	if len(x.slots) > minIndexSlots && x.count*8 < len(x.slots)*3 {
		x.resize(max(minIndexSlots, len(x.slots)-len(x.slots)/3))
	}
}

// put fills the first free slot of the run.
func (x *index) put(s slot) {
	i := x.home(s.hash)
	for x.slots[i].id != 0 {
		i = x.after(i)
	}
	x.slots[i] = s
}

// resize rebuilds the index with the given number of slots. Its amortised cost per change is O(1).
func (x *index) resize(slots int) {
	old := x.slots
	x.slots = make([]slot, slots)
	for _, s := range old {
		if s.id != 0 {
			x.put(s)
		}
	}
}

// all iterates over the locks in no particular order.
func (x *index) all(yield func(*lock) bool) {
	for _, s := range x.slots {
		if s.id != 0 && !yield(x.at(s.id)) {
			return
		}
	}
}

func (x *index) setPlace(id uint32, place int32) { x.at(id).place = place }

func (x *index) hash(key []byte) uint32 { return uint32(x.sum(key)) }

// sum is a 64-bit hash, for which collisions are negligible.
func (x *index) sum(key []byte) uint64 { return maphash.Bytes(x.seed, key) }

// home scales a hash to a slot. The number of slots need not be a power of two.
func (x *index) home(hash uint32) int { return int(uint64(hash) * uint64(len(x.slots)) >> 32) }

func (x *index) after(i int) int {
	if i++; i < len(x.slots) {
		return i
	}
	return 0
}

// distance returns the number of steps from one slot to another, with wraparound.
func (x *index) distance(from, to int) int {
	if to < from {
		to += len(x.slots)
	}
	return to - from
}

// fewPages is the page count up to which freeing pages early is not worthwhile. It is twice the
// space for the idle locks.
const fewPages = 2 * idleSlots / perPage

// sparse reports whether there are many more pages than the locks and shared holders need.
func (x *index) sparse(shares int) bool {
	pages := x.pageCount()
	return pages > fewPages && x.count+shares < pages*perPage/8
}
