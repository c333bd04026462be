package priority_test

import (
	"fmt"
	"io"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/caddylock/caddylock/internal/peer"
	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/internal/service"
	"github.com/caddylock/caddylock/replication/internal/shards"
	"github.com/caddylock/caddylock/replication/role"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/poll"
)

// A node that was paused or is handing off stays active until another node takes over. A client
// that connects meanwhile must not look for another node.
func TestFrozenNodeReportsActiveRole(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.PatientHost(t)
		standby := hosttest.WithStandbys(t, h, hosttest.PeerAddr)[0]
		for i, change := range []func(){func() {}, h.BeginHandoff, standby.Disconnect} {
			change()
			c := h.Connect()
			c.Expect(fmt.Sprint("H anna............ ", i+1), fmt.Sprint("H lock/1 active - ", h.Node.Status().Generation))
			c.HangUp()
		}
	})
}

func TestFirstNoticeNamesActiveNode(t *testing.T) {
	t.Parallel()
	h := hosttest.PatientHost(t)
	h.Cluster = hosttest.ClusterOf(hosttest.PeerAddr, hosttest.SelfAddr)
	other := hosttest.StartWithFakePeer(t, h, hosttest.NoLinks{}, h.Settings())
	c := h.Connect()
	c.Expect("P", "P")
	other.Lead(t, h)
	if got, want := c.Receive(), fmt.Sprintf("M %s %d", hosttest.PeerAddr, uint64(hosttest.LeaderGeneration)); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// If the node suspects a pause and finds none, it must resume at once, however long the failure
// timeout is.
func TestRequestsResumeAfterClockRecheck(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.PatientHost(t)
		h.Start()
		h.ConnectAsync().Acquire(t, "0.05", "held")
		waiter := h.ConnectAsync().Send("A 30 0 held")

		recheck := h.Node.Parts().State.RecheckClock
		h.Node.Parts().State.RecheckClock = func() {}
		h.Node.Parts().State.CheckWallClock(time.Now().Add(24 * time.Hour))
		newcomer := h.ConnectAsync().Send("A 30 0 free")
		time.Sleep(h.Options.Heartbeat / 2) // The lease is over, but the next tick is not due.
		waiter.Expect(t)
		newcomer.Expect(t)

		recheck()
		waiter.Expect(t, "A ")
		newcomer.Expect(t, "A ")
	})
}

// Promoting many locks takes a while. A try that arrives meanwhile must wait, because a rejection
// or a redirect would send its client away from the new active node.
func TestTryWaitsWhileTablesArePromoted(t *testing.T) {
	t.Parallel()
	for name, promote := range map[string]func(*hosttest.FakePeer){
		"failover": func(p *hosttest.FakePeer) {
			p.Events.Down(p, io.EOF)
			p.Events.DialFailed(hosttest.PeerAddr, peer.Refused, syscall.ECONNREFUSED)
		},
		"handoff": func(p *hosttest.FakePeer) {
			for _, m := range []role.Message{{Offer: &role.Offer{ID: 1, Generation: hosttest.ActiveGeneration}}, {TakeOver: 1}} {
				_ = p.Events.Frame(p, oplog.AppendControl(nil, m))
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := hosttest.NewHost(t)
			active, c := hosttest.StartSyncedStandby(t, h), h.Connect()
			var promoting sync.WaitGroup
			defer promoting.Wait()

			// The promotion blocks at this shard, while the shard of the key stays available.
			blocked := h.Node.Parts().Shards.At((h.Node.Parts().Shards.Of([]byte("k")).Index() + 1) % shards.Count)
			blocked.With(0, func(*lockcore.Table, lockcore.Instant) {
				promoting.Go(func() { promote(active) })
				poll.Until(t, "the node is frozen", func() bool { return h.Node.Parts().State.Mode() == service.Frozen })
				c.Send("A 30 try k")
				c.Expect("P", "P")
			})
			nodetest.TokenOf(t, c.ReceiveReply())
		})
	}
}
