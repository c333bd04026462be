package lockcore

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"testing"
)

type heapItem struct {
	place int32
	at    Instant
	seq   uint64
}

func (m *heapItem) setPlace(place int32) { m.place = place }

// testHeap is a heap with a plain list of its items for reference.
type testHeap struct {
	heap deadlines[*heapItem]
	list []*heapItem
	seq  uint64
}

func newTestHeap() *testHeap {
	return &testHeap{heap: deadlines[*heapItem]{moved: (*heapItem).setPlace}}
}

func (m *testHeap) set(item *heapItem, at Instant) {
	m.seq++
	if item.place == unplaced {
		m.list = append(m.list, item)
	}
	item.at, item.seq = at, m.seq
	m.heap.set(item, item.place, at, m.seq)
}

func (m *testHeap) remove(i int) {
	item := m.list[i]
	m.list = slices.Delete(m.list, i, i+1)
	m.heap.remove(item.place)
}

func (m *testHeap) earliest() *heapItem {
	return slices.MinFunc(m.list, func(a, b *heapItem) int {
		return cmp.Or(cmp.Compare(a.at, b.at), cmp.Compare(a.seq, b.seq))
	})
}

func (m *testHeap) check(t *testing.T) {
	t.Helper()
	if len(m.heap.heap) != len(m.list) {
		t.Fatalf("%d deadlines in the heap, want %d", len(m.heap.heap), len(m.list))
	}
	for _, item := range m.list {
		if got := m.heap.heap[item.place]; got.item != item || got.at != item.at || got.seq != item.seq {
			t.Fatalf("item %+v: its place holds %+v", item, got)
		}
	}
	switch first := m.heap.first(); {
	case len(m.list) == 0 && first != nil:
		t.Fatalf("an empty heap has %+v first", first)
	case len(m.list) > 0 && first.item != m.earliest():
		t.Fatalf("first is %+v, want %+v", first, m.earliest())
	}
}

func TestEarliestDeadlineIsFirst(t *testing.T) {
	t.Parallel()
	for seed := range scaled[uint64](100) {
		choose := rand.New(rand.NewPCG(seed, 1))
		m := newTestHeap()
		for range 300 {
			at := Instant(choose.IntN(40))
			switch p := choose.IntN(5); {
			case p < 2 || len(m.list) == 0:
				m.set(&heapItem{place: unplaced}, at)
			case p < 4:
				m.set(m.list[choose.IntN(len(m.list))], at)
			default:
				m.remove(choose.IntN(len(m.list)))
			}
			m.check(t)
		}
		for len(m.list) > 0 {
			m.remove(slices.Index(m.list, m.heap.first().item))
			m.check(t)
		}
	}
}

func TestEqualDeadlinesKeepTheirOrder(t *testing.T) {
	t.Parallel()
	m := newTestHeap()
	const many = 100
	for range many {
		m.set(&heapItem{place: unplaced}, 7)
	}
	m.set(m.list[0], 7)
	for i := range many {
		first := m.heap.first().item
		if want := m.list[0]; i < many-1 && first != m.list[1] || i == many-1 && first != want {
			t.Fatalf("deadline %d is out of order", i)
		}
		m.remove(slices.Index(m.list, first))
	}
}

func TestRemovedItemIsUnplaced(t *testing.T) {
	t.Parallel()
	m := newTestHeap()
	items := []*heapItem{{place: unplaced}, {place: unplaced}, {place: unplaced}}
	for i, item := range items {
		m.set(item, Instant(i))
	}
	for _, item := range []*heapItem{items[1], items[2], items[0]} {
		m.remove(slices.Index(m.list, item))
		if item.place != unplaced {
			t.Errorf("a removed item is still at %d", item.place)
		}
	}
}

func TestDeadlinesShrinkAfterPeak(t *testing.T) {
	t.Parallel()
	m := newTestHeap()
	peak := scaled(100_000)
	for i := range peak {
		m.set(&heapItem{place: unplaced}, Instant(i))
	}
	for len(m.list) > 10 {
		m.remove(len(m.list) - 1)
		if held := cap(m.heap.heap); held > max(minHeap, 8*len(m.list)) && len(m.list) < peak/8 {
			t.Fatalf("%d deadlines have the capacity %d, want less", len(m.list), held)
		}
	}
	m.check(t)
	rest := m.heap.heap[len(m.heap.heap):cap(m.heap.heap)]
	if slices.ContainsFunc(rest, func(d deadline[*heapItem]) bool { return d.item != nil }) {
		t.Error("a removed item is still referred to")
	}
}

func TestDeadlinesOfDifferentHeapsCompare(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name             string
		at, otherAt      Instant
		seq, otherSeq    uint64
		earlier, reverse bool
	}{
		{"sooner", 1, 2, 9, 3, true, false},
		{"same instant, set earlier", 2, 2, 3, 9, true, false},
		{"the same", 2, 2, 3, 3, false, false},
	} {
		if earlier(c.at, c.seq, c.otherAt, c.otherSeq) != c.earlier || earlier(c.otherAt, c.otherSeq, c.at, c.seq) != c.reverse {
			t.Errorf("%s: wrong order", c.name)
		}
	}
}
