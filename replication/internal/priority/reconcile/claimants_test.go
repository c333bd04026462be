package reconcile

import (
	"slices"
	"testing"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/access"
)

func TestReadersReleaseDuringAPartitionEndsOnlyItsOwnLock(t *testing.T) {
	t.Parallel()
	rules := access.NewRules(nil, []access.Client{
		{Name: "reader", Grants: []access.Grant{{Right: access.AcquireShared, Key: "k"}}},
		{Name: "writer", Grants: []access.Grant{{Right: access.Acquire, Key: "k"}}},
	})
	for identity, want := range map[string]bool{"reader": false, "writer": true} {
		by := limitedClaimant(rules, identity, []byte("k"))
		if !slices.Contains(by.recordedAs(nil), identityClaimant(identity)) {
			t.Errorf("the release of %s does not end its own lock", identity)
		}
		recorded, merged := slices.Contains(by.recordedAs(nil), anyIdentity), claimantRights{rules, by}.MayEnd(new(lockcore.Owner), nil)
		if recorded != want || merged != want {
			t.Errorf("%s ends an anonymous lock: %t when recorded and %t when merged, want %t", identity, recorded, merged, want)
		}
	}
}
