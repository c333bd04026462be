package wire

import "testing"

func TestFinalTagsHaveTheDocumentedRange(t *testing.T) {
	t.Parallel()
	for tag, want := range map[uint64]bool{0: false, 1e19 - 1: false, 1e19: true, 1e19 + 1e15 - 1: true, 1e19 + 1e15: false} {
		if got := IsFinalTag(tag); got != want {
			t.Errorf("IsFinalTag(%d) = %t, want %t", tag, got, want)
		}
	}
	if got := FinalTag(3e15 + 7); got != 1e19+7 {
		t.Errorf("got the tag %d, want 10^19+7", got)
	}
}
