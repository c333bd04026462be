package past

import (
	"slices"
	"testing"

	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication"
)

func TestACauseSaysHowAClientHeld(t *testing.T) {
	t.Parallel()
	on := func(key string) adminapi.PastHold { return adminapi.PastHold{Member: new(adminapi.KeyOf(key))} }
	for want, holds := range map[string][]adminapi.PastHold{
		"":             {{}},
		"as a reader":  {{Sharing: adminapi.Sharing{Kind: "shared"}}},
		"on gpu/0":     {on("gpu/0")},
		"on 2 members": {on("gpu/0"), on("gpu/1")},
		"in 2 holds":   {{}, {}},
		"in 3 holds":   {on("gpu/0"), on("gpu/1"), on("gpu/0")},
	} {
		if got := heldBy(holds).Detail; got != want {
			t.Errorf("the detail is %q, want %q", got, want)
		}
	}
}

func TestAReaderLearnsThatTheEarlierWaiterWouldNotShare(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		own, ahead lockcore.Limit
		want       string
	}{
		{lockcore.Unlimited, lockcore.Exclusive, "db exclusively"},
		{3, lockcore.Exclusive, "db exclusively"},
		{3, 2, "db (limit 2)"},
		{lockcore.Exclusive, lockcore.Exclusive, "db"},
	} {
		var r replication.Record
		r.Limit = c.own
		r.Parts = slices.Grow(r.Parts, 1)[:1] // The type of a part is internal to replication.
		r.Parts[0].Ahead = &replication.Blocker{Claim: replication.Wants{Key: "db", Limit: c.ahead}}
		if got := partsOf(&r, func([]byte) bool { return true })[0].Wants.Text; got != c.want {
			t.Errorf("limit %d behind limit %d: got %q, want %q", c.own, c.ahead, got, c.want)
		}
	}
}
