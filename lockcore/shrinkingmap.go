package lockcore

import "maps"

// shrinkingMap frees its memory after a peak, which a Go map does not. It copies itself when it
// falls to an eighth of its peak size, at an amortised cost of O(1). The zero value is ready to use.
type shrinkingMap[K comparable, V any] struct {
	// m is nil until it is needed, because even the length of an empty map can cost a cache miss.
	m map[K]V
	// peak is the greatest size since m was allocated.
	peak int
}

// minShrinking is the peak size below which copying is not worthwhile.
const minShrinking = 1024

func (s *shrinkingMap[K, V]) set(key K, value V) {
	if s.m == nil {
		s.m = make(map[K]V)
	}
	s.m[key] = value
	s.peak = max(s.peak, len(s.m))
}

func (s *shrinkingMap[K, V]) remove(key K) {
	delete(s.m, key)
	if s.peak < minShrinking || len(s.m) > s.peak/8 {
		return
	}
	smaller := make(map[K]V, len(s.m))
	maps.Copy(smaller, s.m)
	s.m, s.peak = smaller, len(smaller)
}
