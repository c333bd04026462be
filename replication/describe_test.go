package replication

import (
	"testing"

	"github.com/caddylock/caddylock/lockcore/wire"
)

// A node that was paused or is handing off stays active until another node takes over. A client
// that connects meanwhile must not look for another node.
func TestFrozenNodeReportsActiveRole(t *testing.T) {
	t.Parallel()
	n := startedHost(t).node
	n.control.mu.Lock()
	defer n.control.mu.Unlock()
	for _, moment := range []func(){func() {}, n.freezeShards, func() { n.thaw(false) }} {
		moment()
		var r wire.Reply
		n.describe(&r)
		if r.Role != wire.RoleActive || r.Generation != n.tokens.generation() {
			t.Errorf("it calls itself %s of generation %d", r.Role, r.Generation)
		}
	}
}
