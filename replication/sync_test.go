package replication

import (
	"fmt"
	"testing"
	"time"

	"github.com/caddylock/caddylock/replication/oplog"
)

// syncHost returns a machine whose replies wait for a standby at each address. It needs a bubble.
func syncHost(t *testing.T, addrs ...string) (*host, []*puppet) {
	h := newHost(t)
	h.options.Sync = true
	return h, withStandbys(t, h, addrs...)
}

// A flush finds the reply held back, and then registers for the acknowledgement. The test
// takes these steps one by one, to deliver the acknowledgement between them.
func TestAReplyLeavesIfItsEntryIsAcknowledgedDuringTheFlush(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h, standbys := syncHost(t, there)
		c := h.dial()
		c.tell("P").expect(t, "P")
		conn := h.node.conns.list()[0]
		conn.take([]byte("A 30 0 k\n"))
		conn.out.writing <- struct{}{}
		if early := conn.out.take(); early != nil {
			t.Errorf("%q leaves before the acknowledgement", early)
		}
		standbys[0].acknowledges(t, h.node)
		conn.written()
		c.expect(t, "A ")
	})
}

func TestEachReplyLeavesWithTheAcknowledgementOfItsOwnEntry(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h, standbys := syncHost(t, there)
		c := h.dial().tell("A#1 30 0 a").tell("A#2 30 0 b").tell("A#3 30 0 c")
		c.expect(t)
		for entry := uint64(1); entry <= 3; entry++ {
			standbys[0].says(t, oplog.AppendAck(nil, oplog.AckFrame{Generation: h.node.Status().Generation, Index: entry, Complete: true}))
			c.expect(t, fmt.Sprintf("A#%d ", entry))
		}
	})
}

func TestOneAcknowledgementReleasesTheRepliesOfAllConnections(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h, standbys := syncHost(t, there)
		callers := make([]*caller, pushedAtOnce+3)
		for i := range callers {
			callers[i] = h.dial().tell(fmt.Sprint("A 30 0 k", i))
			callers[i].expect(t)
		}
		standbys[0].acknowledges(t, h.node)
		for _, c := range callers {
			c.expect(t, "A ")
		}
	})
}

func TestAReplyWaitsForTheSlowestStandby(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h, standbys := syncHost(t, "a:1", "b:1", "c:1")
		for first := range standbys {
			c := h.dial().tell(fmt.Sprint("A 30 0 k", first))
			for i := range standbys {
				c.expect(t)
				standbys[(first+i)%len(standbys)].acknowledges(t, h.node)
			}
			c.expect(t, "A ")
		}
	})
}

func TestRepliesLeaveWhenTheNodeStopsWaitingForItsStandbys(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(*testing.T, *host, []*puppet){
		"their links break": func(_ *testing.T, _ *host, standbys []*puppet) {
			standbys[0].disconnects()
			standbys[1].disconnects()
		},
		"they are silent": func(_ *testing.T, h *host, _ []*puppet) { time.Sleep(h.options.FailureTimeout) },
		"they send only heartbeats": func(t *testing.T, h *host, standbys []*puppet) {
			for range h.options.FailureTimeout/h.options.Heartbeat + 1 {
				standbys[0].standsBy(t, h)
				standbys[1].standsBy(t, h)
				time.Sleep(h.options.Heartbeat)
			}
		},
		"a reload ends sync": func(_ *testing.T, h *host, _ []*puppet) {
			h.options.Sync = false
			h.node.Reconfigure(h.env())
		},
		"a reload replaces them": func(_ *testing.T, h *host, _ []*puppet) {
			h.cluster = clusterOf(here, "another:1")
			h.node.Reconfigure(h.env())
		},
	} {
		bubbleRun(t, name, func(t *testing.T) {
			h, standbys := syncHost(t, there, yonder)
			c := h.dial().tell("A 30 0 k")
			c.expect(t)
			end(t, h, standbys)
			c.expect(t, "A ")
		})
	}
}

// The link's timer would send the entries too, but every reply would take a millisecond longer.
func TestEveryRoundOfEntriesIsSentToAllStandbysWithoutDelay(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h, standbys := syncHost(t, there, yonder)
		for _, p := range standbys {
			p.receives()
		}
		// round checks that one has begun, and returns the function that ends it.
		round := func(cause string) (end func()) {
			at := h.node.Status().Position
			for _, p := range standbys {
				if p.sends.Swap(0) == 0 || len(p.receives()) == 0 {
					t.Fatalf("%s does not send entry %d to %s at once", cause, at.Number, p.Addr())
				}
			}
			return func() {
				for _, p := range standbys {
					p.says(t, oplog.AppendAck(nil, oplog.AckFrame{Generation: at.Generation, Index: at.Number, Complete: true}))
				}
			}
		}
		for i := range 3 {
			c := h.dial().tell(fmt.Sprint("A 30 0 first/", i))
			end := round("a request")
			c.tell(fmt.Sprint("A 30 0 second/", i))
			end()
			round("the end of a round")()
			c.expect(t, "A ", "A ")
		}
	})
}

func TestEveryLossOfTheLastStandbyIsLogged(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h, standbys := syncHost(t, there)
		for losses := 1; losses <= 3; losses++ {
			standbys[0].disconnects()
			time.Sleep(2 * h.options.FailureTimeout)
			standbys[0].connects(t, h)
			time.Sleep(2 * h.options.Heartbeat)
			if lost, restored := h.logged("sync-lost"), h.logged("sync-restored"); lost != losses || restored != losses {
				t.Fatalf("the log has %d losses and %d recoveries, want %d of each", lost, restored, losses)
			}
		}
	})
}
