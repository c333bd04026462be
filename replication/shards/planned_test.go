package shards

import (
	"testing"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
)

func TestOnlyAnAnnouncedExpiryIsPlanned(t *testing.T) {
	t.Parallel()
	final := lockcore.Effect{Kind: lockcore.Kept, Token: 7, Tag: wire.FinalTag(1)}
	for name, c := range map[string]struct {
		between lockcore.Effect
		want    bool
	}{
		"another holder expires": {lockcore.Effect{Kind: lockcore.Expired, Token: 8}, true},
		"the node prolongs it":   {lockcore.Effect{Kind: lockcore.Kept, Token: 7}, true},
		"a client renews it":     {lockcore.Effect{Kind: lockcore.Kept, Token: 7, Conn: new(stubConn)}, false},
		"it is released":         {lockcore.Effect{Kind: lockcore.Released, Token: 7}, false},
		"it is evicted":          {lockcore.Effect{Kind: lockcore.Evicted, Token: 7}, false},
		"it loses a merge":       {lockcore.Effect{Kind: lockcore.Conflicted, Lost: &lockcore.Held{Token: 7}}, false},
	} {
		var planned plannedExpiries
		expiry := lockcore.Effect{Kind: lockcore.Expired, Token: 7}
		for _, e := range []*lockcore.Effect{&final, &c.between, &expiry} {
			planned.follow(e)
		}
		if expiry.Planned != c.want || c.between.Planned || planned != nil {
			t.Errorf("%s: got planned %t and %t with %v left, want false and %t", name, c.between.Planned, expiry.Planned, planned, c.want)
		}
	}
}

func TestPlannedExpiriesAreBounded(t *testing.T) {
	t.Parallel()
	var planned plannedExpiries
	for token := range uint64(2 * maxPlanned) {
		planned.add(token)
	}
	if len(planned) != maxPlanned {
		t.Errorf("got %d tokens, want %d", len(planned), maxPlanned)
	}
}
