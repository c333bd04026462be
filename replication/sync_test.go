package replication

import (
	"fmt"
	"testing"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/test/nodetest"
)

// syncHost starts a node whose replies wait for a standby at each address. It needs a bubble.
func syncHost(t *testing.T, addrs ...string) (*host, []*fakePeer) {
	h := newHost(t)
	h.options.Sync = true
	return h, withStandbys(t, h, addrs...)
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
		callers := make([]*asyncCaller, 100) // more than the gate flushes inline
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
			h.reload()
		},
		"a reload replaces them": func(_ *testing.T, h *host, _ []*fakePeer) {
			h.cluster = clusterOf(selfAddr, "another:1")
			h.reload()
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
		// round checks that a round has begun and returns a function that ends it.
		round := func(cause string) (end func()) {
			at := h.node.Status().Position
			for _, p := range standbys {
				if p.Sends.Swap(0) == 0 || len(p.receive()) == 0 {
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

// withSyncStandby starts an active node whose replies wait for the returned standby.
func withSyncStandby(t *testing.T, h *host) *fakePeer {
	t.Helper()
	h.options.Sync, h.options.FailureTimeout = true, time.Hour
	other := withPeer(t, h)
	other.catchUp(t, h.node)
	return other
}

// awaitDelayedReply waits until a reply waits for an acknowledgement.
func awaitDelayedReply(t *testing.T, n *Node) {
	t.Helper()
	nodetest.Eventually(t, "a reply is delayed", func() bool { return n.sender.Gate.CheckIdle() != nil })
}

// Indexes restart with each log. A reply that was still unsent when its log ended must not wait
// until the next log reaches the same index.
func TestDelayedReplyDoesNotWaitForNextLog(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	other := withSyncStandby(t, h)
	c := h.connect()
	// The half-read reply to the ping keeps the writer busy.
	c.Send("P", "A 30 0 k")
	if _, err := c.Conn.Read(make([]byte, 1)); err != nil {
		t.Fatal(err)
	}

	settings := h.settings()
	settings.Cluster = clusterOf(peerAddr, selfAddr)
	before := h.node.Status().Generation
	h.node.Reconfigure(settings)
	if h.node.Status().Generation == before {
		t.Fatal("the generation did not change with the node's place in the peers list")
	}
	other.catchUp(t, h.node)
	c.Receive()
	nodetest.TokenOf(t, c.Receive())
}

// A client may send its requests and half-close at once, as `printf … | nc` does.
func TestDelayedRepliesSurviveHalfClose(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h, standbys := syncHost(t, peerAddr)
		c := h.connectAsync().send("A 30 0 k")
		c.closeWrite()
		c.expect(t)
		standbys[0].acknowledge(t, h.node)
		c.expect(t, "A ")
	})
}

// A stopping node closes its links. It must not mistake that for the loss of its standbys.
func TestDelayedRepliesAreNotSentAfterKill(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	other := withSyncStandby(t, h)
	h.connect().Send("A 30 0 k")
	awaitDelayedReply(t, h.node)
	h.kill()
	other.events.Down(other, nil)
	if !h.node.sender.Gate.Active() {
		t.Error("a grant that no standby has was cleared for sending")
	}
}

// The reload replaces the links, so a handoff over the old ones would fail.
func TestChangingReplicationModeResetsStandbys(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	withSyncStandby(t, h)
	h.options.Sync = false
	settings := h.settings()
	settings.Cluster = clusterOf(selfAddr, peerAddr)
	h.node.Reconfigure(settings)
	if synced := h.node.Status().Synced; len(synced) != 0 {
		t.Errorf("got %v in sync, want none", synced)
	}
}

func TestLossOfSyncReplicationIsLogged(t *testing.T) {
	t.Parallel()
	nodes := newCluster(t, 2, func(o *Options) { o.Sync = true })
	core, logs := observer.New(zap.InfoLevel)
	nodes[0].log = zap.New(core)
	logged := func(sentence string) int { return logs.FilterMessageSnippet(sentence).Len() }
	for _, n := range nodes {
		n.start()
	}
	awaitSettled(t, nodes[0], nodes[1])
	if n := logged("no standby is in sync"); n != 0 {
		t.Errorf("got %d warnings with a standby in sync, want 0", n)
	}
	nodes[1].kill()
	nodetest.Eventually(t, "the loss is logged", func() bool { return logged("no standby is in sync") == 1 })
	nodes[1].start()
	nodetest.Eventually(t, "the recovery is logged", func() bool { return logged("synchronous replication restored") == 1 })
}
