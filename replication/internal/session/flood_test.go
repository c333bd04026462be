package session

import (
	"sync"
	"testing"

	"github.com/caddylock/caddylock/replication/config"
	"github.com/caddylock/caddylock/test/nodetest"
)

func TestConnectionRejectedInAFloodIsNotCountedAfterwards(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	h.configure(func(o *config.Options) { o.MaxConnections = 1 })
	h.connect().Acquire("30", "k")

	var served sync.WaitGroup
	for _, others := range []int32{0, maxRejecting} {
		h.rejecting.Add(others)
		near, far := nodetest.Pipe()
		served.Go(func() {
			if _, err := h.Serve(far); err == nil {
				t.Error("a full server accepted a connection")
			}
		})
		_ = near.Close()
		served.Wait()
		if left := h.rejecting.Add(-others); left != 0 {
			t.Fatalf("beside %d others: %d connections still count as being rejected", others, left)
		}
	}
}
