package lockcore

import "hash/maphash"

// index maps keys to locks. It is a hash table with linear probing. A Go map would cost up to 50
// bytes more per lock, because it stores each key and grows by doubling, and it would never free
// memory after a peak.
//
// An index is at most 7/8 full and resizes by a factor of 1.5, so its slots cost 9 to 14 bytes per
// lock. A sparser one was no faster.
//
// The hash is seeded, so that clients cannot choose colliding keys. No decision depends on it.
type index struct {
	seed maphash.Seed
	// chunks hold the slots. A lock is in its home slot or in the unbroken run of slots after it.
	chunks       [][]slot
	slots, count int
	// latestID is the lock that was last found or added, and latestSum the hash of its key. So a
	// request hashes its key only once.
	latestID  uint32
	latestSum uint64
	slab
}

// slot has no pointers, so the garbage collector does not scan it.
type slot struct {
	hash uint32
	// id is the lock's ID in the slab, or 0 in an empty slot.
	id uint32
}

const (
	minIndexSlots = 64
	// perChunk is the most slots in one allocation. A growing index reuses its chunks. Otherwise it
	// would leave more garbage than it has slots, and the process would keep that memory.
	perChunk = 512
)

func newIndex() index {
	x := index{seed: maphash.MakeSeed(), slab: newSlab()}
	x.resize(minIndexSlots)
	return x
}

func (x *index) slot(i int) *slot { return &x.chunks[uint(i)/perChunk][uint(i)%perChunk] } //nolint:gosec // not negative

// find returns the lock of the key, or nil.
func (x *index) find(key []byte) *lock { return x.lookUp(key, x.sum(key)) }

// lookUp is like find for a caller that has the key's hash.
func (x *index) lookUp(key []byte, sum uint64) *lock {
	for i := x.home(hashOf(sum)); ; i = x.after(i) {
		s := x.slot(i)
		if s.id == 0 {
			return nil
		}
		if s.hash == hashOf(sum) {
			if l := x.at(s.id); string(x.key(l)) == string(key) {
				x.latestID, x.latestSum = s.id, sum
				return l
			}
		}
	}
}

// add creates the lock for a key that is not in the index. sum is the key's hash.
func (x *index) add(key []byte, sum uint64) *lock {
	if (x.count+1)*8 > x.slots*7 {
		x.resize(x.slots + x.slots/2)
	}
	l := x.alloc(key)
	i := x.home(hashOf(sum))
	for x.slot(i).id != 0 {
		i = x.after(i)
	}
	*x.slot(i) = slot{hashOf(sum), l.id}
	x.count++
	x.latestID, x.latestSum = l.id, sum
	return l
}

// remove deletes a lock and shifts later slots of the run back to close the gap. The lock stays
// readable until the slab frees it.
func (x *index) remove(l *lock) {
	gap := x.home(hashOf(x.sumOf(l)))
	for x.slot(gap).id != l.id {
		gap = x.after(gap)
	}
	for i := x.after(gap); x.slot(i).id != 0; i = x.after(i) {
		if s := x.slot(i); x.distance(x.home(s.hash), i) >= x.distance(gap, i) {
			*x.slot(gap) = *s
			gap = i
		}
	}
	*x.slot(gap) = slot{}
	x.count--
	if x.slots > minIndexSlots && x.count*8 < x.slots*3 {
		x.resize(max(minIndexSlots, x.slots-x.slots/3))
	}
}

// resize rebuilds the index with the given number of slots. Its amortised cost per change is O(1).
//
// The slots are nearly in the order of their hashes, before and after. So it fills the new chunks one
// after the other, and each old chunk that it has read can serve as a later one.
func (x *index) resize(slots int) {
	old, spare := x.chunks, spareChunks{size: min(slots, perChunk)}
	x.chunks, x.slots = make([][]slot, (slots+perChunk-1)/perChunk), slots
	for _, chunk := range old {
		for _, s := range chunk {
			if s.id != 0 {
				x.move(s, &spare)
			}
		}
		spare.add(chunk)
	}
	for i := range x.chunks {
		spare.provide(&x.chunks[i])
	}
}

// move fills the first free slot of the run, in an index that still lacks some chunks.
func (x *index) move(s slot, spare *spareChunks) {
	for i := x.home(s.hash); ; i = x.after(i) {
		if spare.provide(&x.chunks[i/perChunk]); x.slot(i).id == 0 {
			*x.slot(i) = s
			return
		}
	}
}

// spareChunks are empty chunks with size slots.
type spareChunks struct {
	size int
	list [][]slot
}

func (s *spareChunks) add(chunk []slot) {
	if len(chunk) == s.size {
		clear(chunk)
		s.list = append(s.list, chunk)
	}
}

// provide sets the chunk if it is nil.
func (s *spareChunks) provide(chunk *[]slot) {
	switch last := len(s.list) - 1; {
	case *chunk != nil:
	case last < 0:
		*chunk = make([]slot, s.size)
	default:
		*chunk, s.list = s.list[last], s.list[:last]
	}
}

// all iterates over the locks in no particular order.
func (x *index) all(yield func(*lock) bool) {
	for i := range x.slots {
		if id := x.slot(i).id; id != 0 && !yield(x.at(id)) {
			return
		}
	}
}

// sum is a 64-bit hash, for which collisions are negligible.
func (x *index) sum(key []byte) uint64 { return maphash.Bytes(x.seed, key) }

// sumOf returns the hash of the key of a lock in the index.
func (x *index) sumOf(l *lock) uint64 {
	if l.id == x.latestID {
		return x.latestSum
	}
	return x.sum(x.key(l))
}

// hashOf returns the part of a sum that a slot keeps.
func hashOf(sum uint64) uint32 { return uint32(sum) } //nolint:gosec // truncates on purpose

// home scales a hash to a slot. The number of slots need not be a power of two.
func (x *index) home(hash uint32) int { return int(uint64(hash) * uint64(x.slots) >> 32) } //nolint:gosec // below slots

func (x *index) after(i int) int {
	if i++; i < x.slots {
		return i
	}
	return 0
}

// distance returns the number of steps from one slot to another, with wraparound.
func (x *index) distance(from, to int) int {
	if to < from {
		to += x.slots
	}
	return to - from
}
