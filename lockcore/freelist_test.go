package lockcore

import (
	"testing"
)

func TestFreeListIsBoundedAndZeroed(t *testing.T) {
	t.Parallel()
	var s freeList[waiter]
	for range 2 * maxFreeList {
		s.put(&waiter{owner: &Owner{}, place: 3})
	}
	if len(s.list) != maxFreeList {
		t.Errorf("the list has %d items, want %d", len(s.list), maxFreeList)
	}
	for range 2 * maxFreeList {
		if w := s.get(); *w != (waiter{}) {
			t.Fatalf("got %+v, want a zero waiter", w)
		}
	}
}
