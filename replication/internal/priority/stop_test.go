package priority

import (
	"testing"

	"github.com/caddylock/caddylock/internal/peer"
	"github.com/caddylock/caddylock/test/nodetest"
)

func TestCheckStoppedFindsOpenLink(t *testing.T) {
	t.Parallel()
	var c Controller
	nodetest.ExpectLeakFound(t, c.CheckStopped, func() { c.LinksByConn.Store(&peer.Link{}, nil) }, "links")
}
