package events

import (
	"testing"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/shards"
)

func TestForcedReleaseNamesItsOperator(t *testing.T) {
	t.Parallel()
	for want, by := range map[string]*shards.Operator{
		"oncall":                     {Operator: "oncall", User: "anna", Addr: "192.0.2.1:1"},
		"anna":                       {User: "anna", Addr: "192.0.2.1:1"},
		"192.0.2.1:1":                {Addr: "192.0.2.1:1"},
		"a user of the admin socket": {Addr: "@"},
	} {
		var e Event
		if e.fill(&lockcore.Effect{Kind: lockcore.Released, Owner: new(lockcore.Owner)}, by); e.ForcedBy != want {
			t.Errorf("got %q, want %q", e.ForcedBy, want)
		}
	}
}
