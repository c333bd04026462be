package replication

import (
	"fmt"
	"io"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/caddylock/caddylock/internal/peer"
	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/internal/service"
	"github.com/caddylock/caddylock/replication/internal/shards"
	"github.com/caddylock/caddylock/replication/role"
	"github.com/caddylock/caddylock/test/nodetest"
)

// A node that was paused or is handing off stays active until another node takes over. A client
// that connects meanwhile must not look for another node.
func TestFrozenNodeReportsActiveRole(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h := patientHost(t)
		standby := withStandbys(t, h, peerAddr)[0]
		for i, change := range []func(){func() {}, h.beginHandoff, standby.disconnect} {
			change()
			c := h.connect()
			c.Expect(fmt.Sprint("H anna............ ", i+1), fmt.Sprint("H lock/1 active - ", h.node.Status().Generation))
			c.HangUp()
		}
	})
}

func TestFirstNoticeNamesActiveNode(t *testing.T) {
	t.Parallel()
	h := patientHost(t)
	h.cluster = clusterOf(peerAddr, selfAddr)
	other := startWithFakePeer(t, h, noLinks{}, h.settings())
	c := h.connect()
	c.Expect("P", "P")
	other.lead(t, h)
	if got, want := c.Receive(), fmt.Sprintf("M %s %d", peerAddr, uint64(leaderGeneration)); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// If the node suspects a pause and finds none, it must resume at once, however long the failure
// timeout is.
func TestRequestsResumeAfterClockRecheck(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h := patientHost(t)
		h.start()
		h.connectAsync().acquire(t, "0.05", "held")
		waiter := h.connectAsync().send("A 30 0 held")

		recheck := h.node.state.RecheckClock
		h.node.state.RecheckClock = func() {}
		h.node.state.CheckWallClock(time.Now().Add(24 * time.Hour))
		newcomer := h.connectAsync().send("A 30 0 free")
		time.Sleep(h.options.Heartbeat / 2) // The lease is over, but the next tick is not due.
		waiter.expect(t)
		newcomer.expect(t)

		recheck()
		waiter.expect(t, "A ")
		newcomer.expect(t, "A ")
	})
}

// Promoting many locks takes a while. A try that arrives meanwhile must wait, because a rejection
// or a redirect would send its client away from the new active node.
func TestTryWaitsWhileTablesArePromoted(t *testing.T) {
	t.Parallel()
	for name, promote := range map[string]func(*fakePeer){
		"failover": func(p *fakePeer) {
			p.events.Down(p, io.EOF)
			p.events.DialFailed(peerAddr, peer.Refused, syscall.ECONNREFUSED)
		},
		"handoff": func(p *fakePeer) {
			for _, m := range []role.Message{{Offer: &role.Offer{ID: 1, Generation: activeGeneration}}, {TakeOver: 1}} {
				_ = p.events.Frame(p, oplog.AppendControl(nil, m))
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := newHost(t)
			active, c := startSyncedStandby(t, h), h.connect()
			var promoting sync.WaitGroup
			defer promoting.Wait()

			// The promotion blocks at this shard, while the shard of the key stays available.
			blocked := h.node.shards.At((h.node.shards.Of([]byte("k")).Index() + 1) % shards.Count)
			blocked.With(0, func(*lockcore.Table, lockcore.Instant) {
				promoting.Go(func() { promote(active) })
				nodetest.Eventually(t, "the node is frozen", func() bool { return h.node.state.Mode() == service.Frozen })
				c.Send("A 30 try k")
				c.Expect("P", "P")
			})
			nodetest.TokenOf(t, c.ReceiveReply())
		})
	}
}
