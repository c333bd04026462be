package access

import "testing"

// The identities take turns until each has reached its share.
func TestFairShareLeavesRoomForOthers(t *testing.T) {
	t.Parallel()
	const limit = 15 * 8
	for identities, want := range map[int]int64{1: limit * 7 / 8, 2: limit * 7 / 15} {
		had, free := make([]int64, identities), int64(limit)
		for took := true; took; {
			took = false
			for i := range had {
				if had[i] < FairShare(had[i]+free) {
					if 7*free <= had[i] {
						t.Errorf("an identity that has %d may take more with only %d free", had[i], free)
					}
					had[i]++
					free--
					took = true
				}
			}
		}
		for _, got := range had {
			if got < want-1 || got > want+1 {
				t.Errorf("of %d identities one has %d of %d, want about %d", identities, got, limit, want)
			}
		}
	}
	if got := FairShare(-5); got != 0 {
		t.Errorf("Share(-5) = %d, want 0", got)
	}
}
