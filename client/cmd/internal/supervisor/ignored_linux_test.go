package supervisor

import "testing"

// This process has not marked the table. The long steps run into unmapped pages.
func TestSearchWithoutTableFindsNothingAndDoesNotCrash(t *testing.T) {
	for _, step := range []int{8, -8, 4096, -4096} {
		var found handlers
		if search(&found, step) || found != (handlers{}) {
			t.Errorf("in steps of %d: got %v, want nothing", step, found)
		}
	}
}
