package replication_test

import (
	"slices"
	"testing"

	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/test/poll"
)

func TestStandbyCanTakeOverOnceTheStatusShowsItInSync(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{"async", "sync", "quorum"} {
		hosttest.BubbleRun(t, mode, func(t *testing.T) {
			c := startTrio(t, mode, nil)
			for i := 1; i <= 30; i++ {
				to := i % len(c.nodes)
				poll.Until(t, "the successor is in sync", func() bool {
					from := c.nodes[(i-1)%len(c.nodes)]
					return from.Serving() && slices.Contains(from.Status().Synced, trioAddrs[to])
				})
				c.handOff(to)
			}
		})
	}
}
