package replication

import (
	"maps"
	"testing"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
)

func TestEveryTableRefusalIsCounted(t *testing.T) {
	t.Parallel()
	n := NewNode()
	for why := range refusals {
		n.shards[0].tally.count(&lockcore.Effect{Kind: lockcore.Refused, Refusal: why}, false)
	}
	stats := n.Stats()
	want := make(map[wire.Code]uint64)
	for _, code := range refusals {
		want[code]++
	}
	if !maps.Equal(stats.Refused, want) {
		t.Errorf("got %v, want %v", stats.Refused, want)
	}
}
