package logship

import (
	"testing"
	"testing/synctest"

	"github.com/caddylock/caddylock/replication/config"
	"github.com/caddylock/caddylock/replication/internal/oplog"
)

// A node can stop without a handoff, as when all nodes stop at once. Its last replies must not wait then.
func TestStopDelaysNoReplyForAStandbyThatKeepsUp(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newActiveNode()
		n.sender.env.UpdateOptions(func(o *config.Options) { o.Sync = false })
		l := n.addStandby("b")
		n.sender.BeginStop()
		for range 3 {
			n.decide()
			if n.sender.Record(nil, oplog.Encoded{}, true); n.sender.gate.Active() {
				t.Fatal("replies wait for the standby")
			}
			n.pull(l)
			n.acknowledge(l)
		}
	})
}
