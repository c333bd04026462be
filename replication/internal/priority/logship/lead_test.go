package logship

import (
	"testing"
	"testing/synctest"
	"time"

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

func TestSilentStandbyHoldsRepliesBackOnlyIfItWasBehind(t *testing.T) {
	t.Parallel()
	for name, ackDelay := range map[string]time.Duration{"it kept up": 0, "it was behind": leadTime} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newActiveNode()
				n.sender.env.UpdateOptions(func(o *config.Options) { o.Sync = false })
				l := n.addStandby("b")
				n.decide()
				n.pull(l)
				n.decide()
				time.Sleep(ackDelay)
				n.acknowledge(l)
				l.HeardAt = n.sender.env.Now()

				time.Sleep(missedHeartbeats * n.sender.env.Options().Heartbeat)
				for range 2 * minLead {
					n.decide()
				}
				n.sender.SettleGate(false)
				if got, want := n.sender.gate.Active(), ackDelay > 0; got != want {
					t.Errorf("replies wait for the standby: %t, want %t", got, want)
				}
			})
		})
	}
}
