package service

import (
	"testing"

	"github.com/caddylock/caddylock/test/nodetest"
)

func TestCheckFindsWaiterForAcknowledgedIndex(t *testing.T) {
	t.Parallel()
	var g Gate
	g.AddWaiter(new(GateWaiter), 1)
	nodetest.ExpectLeakFound(t, g.Check, func() { g.acked.Store(1) }, "is acknowledged")
}
