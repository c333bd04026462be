package wire

import "testing"

func TestTagsOfTheLastReleaseMakeARequestFinal(t *testing.T) {
	t.Parallel()
	for tag, want := range map[uint64]bool{0: false, 1e19 - 1: false, 1e19: true, 1e19 + 1e15 - 1: true, 1e19 + 1e15: false} {
		if got := (&Request{Tag: tag}).IsFinal(); got != want {
			t.Errorf("IsFinal with the tag %d = %t, want %t", tag, got, want)
		}
	}
}
