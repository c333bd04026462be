package replication

import (
	"fmt"
	"testing"
	"time"

	"github.com/caddylock/caddylock/replication/oplog"
)

// syncHost starts a node whose replies wait for a standby at each address. It needs a bubble.
func syncHost(t *testing.T, addrs ...string) (*host, []*fakePeer) {
	h := newHost(t)
	h.options.Sync = true
	return h, withStandbys(t, h, addrs...)
}

// A flush finds the reply delayed and then registers for the acknowledgement. The test delivers the
// acknowledgement between these two steps.
func TestAckDuringFlushSendsReply(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h, standbys := syncHost(t, peerAddr)
		c := h.connectAsync()
		c.send("P").expect(t, "P")
		conn := h.node.conns.list()[0]
		conn.take([]byte("A 30 0 k\n"))
		conn.out.writing <- struct{}{}
		if early := conn.out.take(); early != nil {
			t.Errorf("%q was ready before the acknowledgement", early)
		}
		standbys[0].acknowledge(t, h.node)
		conn.written()
		c.expect(t, "A ")
	})
}

func TestEachReplyWaitsForItsOwnEntry(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h, standbys := syncHost(t, peerAddr)
		c := h.connectAsync().send("A#1 30 0 a").send("A#2 30 0 b").send("A#3 30 0 c")
		c.expect(t)
		for entry := uint64(1); entry <= 3; entry++ {
			standbys[0].send(t, oplog.AppendAck(nil, oplog.AckFrame{Generation: h.node.Status().Generation, Index: entry, Complete: true}))
			c.expect(t, fmt.Sprintf("A#%d ", entry))
		}
	})
}

func TestOneAckSendsRepliesOfAllConnections(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h, standbys := syncHost(t, peerAddr)
		callers := make([]*asyncCaller, pushedAtOnce+3)
		for i := range callers {
			callers[i] = h.connectAsync().send(fmt.Sprint("A 30 0 k", i))
			callers[i].expect(t)
		}
		standbys[0].acknowledge(t, h.node)
		for _, c := range callers {
			c.expect(t, "A ")
		}
	})
}

func TestReplyWaitsForSlowestStandby(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h, standbys := syncHost(t, "a:1", "b:1", "c:1")
		for first := range standbys {
			c := h.connectAsync().send(fmt.Sprint("A 30 0 k", first))
			for i := range standbys {
				c.expect(t)
				standbys[(first+i)%len(standbys)].acknowledge(t, h.node)
			}
			c.expect(t, "A ")
		}
	})
}

func TestRepliesAreSentWhenStandbysAreDropped(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(*testing.T, *host, []*fakePeer){
		"their links break": func(_ *testing.T, _ *host, standbys []*fakePeer) {
			standbys[0].disconnect()
			standbys[1].disconnect()
		},
		"they are silent": func(_ *testing.T, h *host, _ []*fakePeer) { time.Sleep(h.options.FailureTimeout) },
		"they send only heartbeats": func(t *testing.T, h *host, standbys []*fakePeer) {
			for range h.options.FailureTimeout/h.options.Heartbeat + 1 {
				standbys[0].claimStandby(t, h)
				standbys[1].claimStandby(t, h)
				time.Sleep(h.options.Heartbeat)
			}
		},
		"a reload ends sync": func(_ *testing.T, h *host, _ []*fakePeer) {
			h.options.Sync = false
			h.node.Reconfigure(h.env())
		},
		"a reload replaces them": func(_ *testing.T, h *host, _ []*fakePeer) {
			h.cluster = clusterOf(selfAddr, "another:1")
			h.node.Reconfigure(h.env())
		},
	} {
		bubbleRun(t, name, func(t *testing.T) {
			h, standbys := syncHost(t, peerAddr, secondPeerAddr)
			c := h.connectAsync().send("A 30 0 k")
			c.expect(t)
			end(t, h, standbys)
			c.expect(t, "A ")
		})
	}
}

// The link's timer would send the entries too, but every reply would take a millisecond longer.
func TestEveryRoundIsSentWithoutDelay(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h, standbys := syncHost(t, peerAddr, secondPeerAddr)
		for _, p := range standbys {
			p.receive()
		}
		// round checks that a round has begun and returns a function that ends it.
		round := func(cause string) (end func()) {
			at := h.node.Status().Position
			for _, p := range standbys {
				if p.sends.Swap(0) == 0 || len(p.receive()) == 0 {
					t.Fatalf("%s does not send entry %d to %s at once", cause, at.Number, p.Addr())
				}
			}
			return func() {
				for _, p := range standbys {
					p.send(t, oplog.AppendAck(nil, oplog.AckFrame{Generation: at.Generation, Index: at.Number, Complete: true}))
				}
			}
		}
		for i := range 3 {
			c := h.connectAsync().send(fmt.Sprint("A 30 0 first/", i))
			end := round("a request")
			c.send(fmt.Sprint("A 30 0 second/", i))
			end()
			round("the end of a round")()
			c.expect(t, "A ", "A ")
		}
	})
}

func TestEveryLossOfLastStandbyIsLogged(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h, standbys := syncHost(t, peerAddr)
		for losses := 1; losses <= 3; losses++ {
			standbys[0].disconnect()
			time.Sleep(2 * h.options.FailureTimeout)
			standbys[0].connect(t, h)
			time.Sleep(2 * h.options.Heartbeat)
			if lost, restored := h.logged("sync-lost"), h.logged("sync-restored"); lost != losses || restored != losses {
				t.Fatalf("the log has %d losses and %d recoveries, want %d of each", lost, restored, losses)
			}
		}
	})
}
