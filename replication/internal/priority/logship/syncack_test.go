package logship

import (
	"testing"

	"github.com/caddylock/caddylock/test/nodetest"
)

func TestCheckFindsWaiterForAcknowledgedIndex(t *testing.T) {
	t.Parallel()
	var g AckGate
	g.AddWaiter(new(AckWaiter), 1)
	nodetest.ExpectLeakFound(t, g.Check, func() { g.acked.Store(1) }, "is acknowledged")
}
