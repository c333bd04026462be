package lockcore

// maxFreeList is how many structs a freeList keeps.
const maxFreeList = 256

// freeList recycles structs, so that a table does not allocate in its steady state.
type freeList[T any] struct {
	list []*T
}

func (s *freeList[T]) get() *T {
	if len(s.list) == 0 {
		return new(T)
	}
	last := len(s.list) - 1
	item := s.list[last]
	s.list = s.list[:last]
	return item
}

// put zeroes the item, so that it keeps no other memory alive.
func (s *freeList[T]) put(item *T) {
	var zero T
	*item = zero
	if len(s.list) < maxFreeList {
		s.list = append(s.list, item)
	}
}
