package priority_test

import (
	"fmt"
	"testing"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/poll"
)

// syncHost starts a node whose replies wait for a standby at each address. It needs a bubble.
func syncHost(t *testing.T, addrs ...string) (*hosttest.Host, []*hosttest.FakePeer) {
	h := hosttest.NewHost(t)
	h.Options.Sync = true
	return h, hosttest.WithStandbys(t, h, addrs...)
}

func TestEachReplyWaitsForItsOwnEntry(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h, standbys := syncHost(t, hosttest.PeerAddr)
		c := h.ConnectAsync().Send("A#1 30 0 a").Send("A#2 30 0 b").Send("A#3 30 0 c")
		c.Expect(t)
		for entry := uint64(1); entry <= 3; entry++ {
			standbys[0].SendFrame(t, oplog.AppendAck(nil, oplog.AckFrame{Generation: h.Node.Status().Generation, Index: entry, Complete: true}))
			c.Expect(t, fmt.Sprintf("A#%d ", entry))
		}
	})
}

func TestOneAckSendsRepliesOfAllConnections(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h, standbys := syncHost(t, hosttest.PeerAddr)
		callers := make([]*hosttest.AsyncCaller, 100) // more than the gate flushes inline
		for i := range callers {
			callers[i] = h.ConnectAsync().Send(fmt.Sprint("A 30 0 k", i))
			callers[i].Expect(t)
		}
		standbys[0].Acknowledge(t, h.Node)
		for _, c := range callers {
			c.Expect(t, "A ")
		}
	})
}

func TestReplyWaitsForSlowestStandby(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h, standbys := syncHost(t, "a:1", "b:1", "c:1")
		for first := range standbys {
			c := h.ConnectAsync().Send(fmt.Sprint("A 30 0 k", first))
			for i := range standbys {
				c.Expect(t)
				standbys[(first+i)%len(standbys)].Acknowledge(t, h.Node)
			}
			c.Expect(t, "A ")
		}
	})
}

func TestRepliesAreSentWhenStandbysAreDropped(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(*testing.T, *hosttest.Host, []*hosttest.FakePeer){
		"their links break": func(_ *testing.T, _ *hosttest.Host, standbys []*hosttest.FakePeer) {
			standbys[0].Disconnect()
			standbys[1].Disconnect()
		},
		"they are silent": func(_ *testing.T, h *hosttest.Host, _ []*hosttest.FakePeer) { time.Sleep(h.Options.FailureTimeout) },
		"they send only heartbeats": func(t *testing.T, h *hosttest.Host, standbys []*hosttest.FakePeer) {
			for range h.Options.FailureTimeout/h.Options.Heartbeat + 1 {
				standbys[0].ClaimStandby(t, h)
				standbys[1].ClaimStandby(t, h)
				time.Sleep(h.Options.Heartbeat)
			}
		},
		"a reload ends sync": func(_ *testing.T, h *hosttest.Host, _ []*hosttest.FakePeer) {
			h.Options.Sync = false
			h.Reload()
		},
		"a reload replaces them": func(_ *testing.T, h *hosttest.Host, _ []*hosttest.FakePeer) {
			h.Cluster = hosttest.ClusterOf(hosttest.SelfAddr, "another:1")
			h.Reload()
		},
	} {
		hosttest.BubbleRun(t, name, func(t *testing.T) {
			h, standbys := syncHost(t, hosttest.PeerAddr, hosttest.SecondPeerAddr)
			c := h.ConnectAsync().Send("A 30 0 k")
			c.Expect(t)
			end(t, h, standbys)
			c.Expect(t, "A ")
		})
	}
}

// The link's timer would send the entries too, but every reply would take a millisecond longer.
func TestEveryRoundIsSentWithoutDelay(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h, standbys := syncHost(t, hosttest.PeerAddr, hosttest.SecondPeerAddr)
		// round checks that a round has begun and returns a function that ends it.
		round := func(cause string) (end func()) {
			at := h.Node.Status().Position
			for _, p := range standbys {
				if p.Sends.Swap(0) == 0 || len(p.Receive()) == 0 {
					t.Fatalf("%s does not send entry %d to %s at once", cause, at.Index, p.Addr())
				}
			}
			return func() {
				for _, p := range standbys {
					p.SendFrame(t, oplog.AppendAck(nil, oplog.AckFrame{Generation: at.Generation, Index: at.Index, Complete: true}))
				}
			}
		}
		for i := range 3 {
			c := h.ConnectAsync().Send(fmt.Sprint("A 30 0 first/", i))
			end := round("a request")
			c.Send(fmt.Sprint("A 30 0 second/", i))
			end()
			round("the end of a round")()
			c.Expect(t, "A ", "A ")
		}
	})
}

func TestEveryLossOfLastStandbyIsLogged(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h, standbys := syncHost(t, hosttest.PeerAddr)
		for losses := 1; losses <= 3; losses++ {
			standbys[0].Disconnect()
			time.Sleep(2 * h.Options.FailureTimeout)
			standbys[0].Connect(t, h)
			time.Sleep(2 * h.Options.Heartbeat)
			if lost, restored := h.Logged("sync-lost"), h.Logged("sync-restored"); lost != losses || restored != losses {
				t.Fatalf("the log has %d losses and %d recoveries, want %d of each", lost, restored, losses)
			}
		}
	})
}

// withSyncStandby starts an active node whose replies wait for the returned standby.
func withSyncStandby(t *testing.T, h *hosttest.Host) *hosttest.FakePeer {
	t.Helper()
	h.Options.Sync, h.Options.FailureTimeout = true, time.Hour
	other := hosttest.WithPeer(t, h)
	other.CatchUp(t, h.Node)
	return other
}

// awaitDelayedReply waits until a reply waits for an acknowledgement.
func awaitDelayedReply(t *testing.T, n *replication.Node) {
	t.Helper()
	poll.Until(t, "a reply is delayed", func() bool { return n.Parts().State.Gate.CheckIdle() != nil })
}

// Indexes restart with each log. A reply that was still unsent when its log ended must not wait
// until the next log reaches the same index.
func TestDelayedReplyDoesNotWaitForNextLog(t *testing.T) {
	t.Parallel()
	h := hosttest.NewHost(t)
	other := withSyncStandby(t, h)
	c := h.Connect()
	// The half-read reply to the ping keeps the writer busy.
	c.Send("P", "A 30 0 k")
	if _, err := c.Conn.Read(make([]byte, 1)); err != nil {
		t.Fatal(err)
	}

	settings := h.Settings()
	settings.Cluster = hosttest.ClusterOf(hosttest.PeerAddr, hosttest.SelfAddr)
	before := h.Node.Status().Generation
	h.Node.Reconfigure(settings)
	if h.Node.Status().Generation == before {
		t.Fatal("the generation did not change with the node's place in the peers list")
	}
	other.CatchUp(t, h.Node)
	c.Receive()
	nodetest.TokenOf(t, c.Receive())
}

// A client may send its requests and half-close at once, as `printf … | nc` does.
func TestDelayedRepliesSurviveHalfClose(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h, standbys := syncHost(t, hosttest.PeerAddr)
		c := h.ConnectAsync().Send("A 30 0 k")
		c.CloseWrite()
		c.Expect(t)
		standbys[0].Acknowledge(t, h.Node)
		c.Expect(t, "A ")
	})
}

// A stopping node closes its links. It must not mistake that for the loss of its standbys.
func TestDelayedRepliesAreNotSentAfterKill(t *testing.T) {
	t.Parallel()
	h := hosttest.NewHost(t)
	other := withSyncStandby(t, h)
	h.Connect().Send("A 30 0 k")
	awaitDelayedReply(t, h.Node)
	h.Kill()
	other.Events.Down(other, nil)
	if !h.Node.Parts().State.Gate.Active() {
		t.Error("a grant that no standby has was cleared for sending")
	}
}

// The reload replaces the links, so a handoff over the old ones would fail.
func TestChangingReplicationModeResetsStandbys(t *testing.T) {
	t.Parallel()
	h := hosttest.NewHost(t)
	withSyncStandby(t, h)
	h.Options.Sync = false
	settings := h.Settings()
	settings.Cluster = hosttest.ClusterOf(hosttest.SelfAddr, hosttest.PeerAddr)
	h.Node.Reconfigure(settings)
	if synced := h.Node.Status().Synced; len(synced) != 0 {
		t.Errorf("got %v in sync, want none", synced)
	}
}

func TestLossOfSyncReplicationIsLogged(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		nodes := hosttest.NewCluster(t, 2, func(o *replication.Options) { o.Sync = true })
		core, logs := observer.New(zap.InfoLevel)
		nodes[0].Log = zap.New(core)
		logged := func(sentence string) int { return logs.FilterMessageSnippet(sentence).Len() }
		for _, n := range nodes {
			n.Start()
		}
		hosttest.AwaitSettled(t, nodes[0], nodes[1])
		if n := logged("no standby is in sync"); n != 0 {
			t.Errorf("got %d warnings with a standby in sync, want 0", n)
		}
		nodes[1].Kill()
		poll.Until(t, "the loss is logged", func() bool { return logged("no standby is in sync") == 1 })
		nodes[1].Start()
		poll.Until(t, "the recovery is logged", func() bool { return logged("synchronous replication restored") == 1 })
	})
}
