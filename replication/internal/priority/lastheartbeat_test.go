package priority_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/role"
	"github.com/caddylock/caddylock/test/nodetest"
)

// lastAnnounced returns the position in the last heartbeat that the node has for the peer.
func lastAnnounced(p *hosttest.FakePeer) (position oplog.Position) {
	for frame := range nodetest.Frames(p.Receive()) {
		var msg role.Message
		if oplog.Kind(frame[0]) == oplog.Control && oplog.ReadControl(frame[1:], &msg) == nil && msg.Heartbeat != nil {
			position = msg.Heartbeat.Position
		}
	}
	return position
}

// A standby that has reached the announced position takes over at once, so that position must include every grant.
func TestLastHeartbeatOfAStopIncludesAGrantJustBeforeIt(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.NewHost(t)
		standby, c := hosttest.WithStandbys(t, h, hosttest.PeerAddr)[0], h.Connect()
		standby.Disconnect()
		standby.Events.Up(standby)
		standby.ClaimStandby(t, h) // It does not catch up, so the stopping node serves on.

		ctx, giveUp := context.WithCancel(t.Context())
		stopped := make(chan error, 1)
		go func() { stopped <- h.Node.Shutdown(ctx) }()
		synctest.Wait()
		before := lastAnnounced(standby)
		c.Acquire("60", "last")
		giveUp()

		if err := <-stopped; !errors.Is(err, replication.ErrStandbyBehind) {
			t.Errorf("the stop returned %v, want an error that names the standby", err)
		}
		if last := lastAnnounced(standby); before.Generation == 0 || !before.Before(last) {
			t.Errorf("the node announced %+v before the grant, and %+v after it", before, last)
		}
	})
}
