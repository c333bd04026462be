package copies

import (
	"testing"
	"time"

	"github.com/caddylock/caddylock/lockcore"
)

// Such a lease may have expired in the other copy, while its holder can still renew it in this one.
func TestLeaseWithinTheFloorNeverCountsAsEnded(t *testing.T) {
	t.Parallel()
	const lease, floor = time.Minute, 5 * time.Second
	lineage := Lineage{{Generation: 1, Index: 10}}
	ended := Ended{Lineage: lineage, Tokens: Spans{{First: 7, Last: 7}}}
	takeover := Takeover{Base: lineage.Last(), Ago: time.Second, LeaseFloor: floor}
	returning := Returning{Takeover: func() Takeover { return takeover }}

	for left, want := range map[time.Duration]bool{time.Millisecond: false, floor: false, floor + time.Millisecond: true} {
		for kind, age := range map[string]time.Duration{"first": lease - left, "renewed": time.Hour} {
			holder := &lockcore.Held{Token: 7, Lease: lease, Left: left, Age: age}
			if got := ended.Includes(holder, takeover); got != want {
				t.Errorf("a %s lease with %s left: ended is %t, want %t", kind, left, got, want)
			}
			if got := returning.inheritedLease(holder, lineage); got != want {
				t.Errorf("a returning %s lease with %s left: inherited is %t, want %t", kind, left, got, want)
			}
		}
	}
}
