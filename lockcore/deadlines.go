package lockcore

// unplaced is the place of an item that is in no heap or list.
const unplaced int32 = -1

// deadline is a heap entry. Equal deadlines fire in the order of seq, which is the order in which
// they were set. The sort keys are stored here and not in the item, so that sifting compares within
// one array.
type deadline[T any] struct {
	at   Instant
	seq  uint64
	item T
}

func (d *deadline[T]) before(e *deadline[T]) bool { return earlier(d.at, d.seq, e.at, e.seq) }

// earlier orders two deadlines, which may be in different heaps.
func earlier(at Instant, seq uint64, otherAt Instant, otherSeq uint64) bool {
	return at < otherAt || at == otherAt && seq < otherSeq
}

// deadlines is a binary min-heap. set and remove take O(log n). Adding the latest deadline, the
// usual case for waits of equal length, takes O(1).
type deadlines[T any] struct {
	heap []deadline[T]
	// moved stores an item's new place in the heap, so that set and remove need no search.
	moved func(item T, place int32)
}

// minHeap is the capacity below which a heap is not worth shrinking.
const minHeap = 1024

// set moves the item's deadline, or adds it if place is unplaced.
func (d *deadlines[T]) set(item T, place int32, at Instant, seq uint64) {
	entry := deadline[T]{at: at, seq: seq, item: item}
	if place == unplaced {
		d.heap = append(d.heap, entry)
		d.up(len(d.heap)-1, entry)
		return
	}
	d.fix(int(place), entry)
}

// remove drops the item at place.
func (d *deadlines[T]) remove(place int32) {
	d.moved(d.heap[place].item, unplaced)
	last := len(d.heap) - 1
	moved := d.heap[last]
	d.heap[last] = deadline[T]{}
	d.heap = d.heap[:last]
	if int(place) < last {
		d.fix(int(place), moved)
	}
	d.shrink()
}

// first returns the earliest deadline, or nil.
func (d *deadlines[T]) first() *deadline[T] {
	if len(d.heap) == 0 {
		return nil
	}
	return &d.heap[0]
}

// fix fills the hole at i with entry and restores the heap order.
func (d *deadlines[T]) fix(i int, entry deadline[T]) {
	if i > 0 && entry.before(&d.heap[(i-1)/2]) {
		d.up(i, entry)
	} else {
		d.down(i, entry)
	}
}

func (d *deadlines[T]) up(i int, entry deadline[T]) {
	for i > 0 {
		parent := (i - 1) / 2
		if !entry.before(&d.heap[parent]) {
			break
		}
		d.place(i, d.heap[parent])
		i = parent
	}
	d.place(i, entry)
}

func (d *deadlines[T]) down(i int, entry deadline[T]) {
	for {
		child := 2*i + 1
		if child >= len(d.heap) {
			break
		}
		if right := child + 1; right < len(d.heap) && d.heap[right].before(&d.heap[child]) {
			child = right
		}
		if !d.heap[child].before(&entry) {
			break
		}
		d.place(i, d.heap[child])
		i = child
	}
	d.place(i, entry)
}

func (d *deadlines[T]) place(i int, entry deadline[T]) {
	d.heap[i] = entry
	d.moved(entry.item, int32(i))
}

// shrink frees memory after a peak. Halving at a quarter full keeps the amortised cost O(1).
func (d *deadlines[T]) shrink() {
	if cap(d.heap) > minHeap && len(d.heap) < cap(d.heap)/4 {
		smaller := make([]deadline[T], len(d.heap), cap(d.heap)/2)
		copy(smaller, d.heap)
		d.heap = smaller
	}
}
