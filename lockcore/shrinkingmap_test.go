package lockcore

import (
	"reflect"
	"testing"
)

func TestMapShrinksAtAnEighthOfItsPeak(t *testing.T) {
	t.Parallel()
	var s shrinkingMap[int, int]
	for range 2 {
		for i := range minShrinking {
			s.set(i, i+1)
		}
		for i := minShrinking - 1; i >= 0; i-- {
			if s.m[i] != i+1 {
				t.Fatalf("entry %d is lost", i)
			}
			before := reflect.ValueOf(s.m).UnsafePointer()
			s.remove(i)
			if replaced := reflect.ValueOf(s.m).UnsafePointer() != before; replaced != (i == minShrinking/8) {
				t.Fatalf("the map is replaced at %d entries: %t", i, replaced)
			}
		}
	}
}
