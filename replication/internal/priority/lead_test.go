package priority_test

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/test/memdisk"
	"github.com/caddylock/caddylock/test/nodetest"
)

// slowLink is 2 Mbit/s, in bytes.
const slowLink = 250_000

// wiring is the network between the nodes of a cluster. It runs in virtual time.
type wiring struct {
	// rate is the bytes per second in each direction, or 0 for no limit.
	rate atomic.Int64
	// silentUntil is the Unix time in nanoseconds before which nothing passes.
	silentUntil atomic.Int64
	// slowNode limits the rate to the links of one node, if it is set.
	slowNode  string
	roundTrip time.Duration
}

// start starts asynchronous nodes with the default timeouts. slow is the index of the slowNode, or -1.
func (w *wiring) start(t *testing.T, size, slow int) []*hosttest.ClusterNode {
	t.Helper()
	t.Cleanup(func() { time.Sleep(5 * time.Second) }) // The last packets arrive after the nodes have ended.
	nodes := hosttest.NewCluster(t, size, func(o *replication.Options) { *o = replication.DefaultOptions() })
	if slow >= 0 {
		w.slowNode = nodes[slow].Addr
	}
	for _, n := range nodes {
		n.Journal = new(memdisk.Dir)
		dial := n.Dial
		n.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			far, err := dial(ctx, addr)
			if err != nil || (w.slowNode != "" && w.slowNode != addr && w.slowNode != n.Addr) {
				return far, err
			}
			near, middle := nodetest.Pipe()
			if w.roundTrip > 0 {
				go nodetest.Relay(middle, far, w.roundTrip)
			} else {
				go w.carry(middle, far)
				go w.carry(far, middle)
			}
			return near, nil
		}
		n.Start()
	}
	hosttest.AwaitSettled(t, nodes[0], nodes[1:]...)
	return nodes
}

func (w *wiring) carry(to, from net.Conn) {
	defer to.Close()
	defer from.Close()
	packet := make([]byte, 1500)
	for {
		n, err := from.Read(packet)
		if err != nil {
			return
		}
		time.Sleep(time.Until(time.Unix(0, w.silentUntil.Load())))
		if rate := w.rate.Load(); rate > 0 {
			time.Sleep(time.Duration(n) * time.Second / time.Duration(rate))
		}
		if _, err := to.Write(packet[:n]); err != nil {
			return
		}
	}
}

// pipeline acquires new keys in batches, with a pause of a millisecond after each.
type pipeline struct {
	caller *nodetest.Caller
	prefix string
	batch  int
	// granted has the keys whose grants have arrived. longest is the longest time that a batch took.
	granted []string
	longest time.Duration
}

// run ends after the given time, or with the first reply that is no grant.
func (p *pipeline) run(length time.Duration) {
	for end := time.Now().Add(length); time.Now().Before(end); time.Sleep(time.Millisecond) {
		var requests []string
		for i := range p.batch {
			requests = append(requests, fmt.Sprintf("A 3600 0 %s%d", p.prefix, len(p.granted)+i))
		}
		began := time.Now()
		if p.caller.TrySend(requests...) != nil {
			return
		}
		for range p.batch {
			reply, err := p.caller.TryReceive()
			if err != nil || !strings.HasPrefix(reply, "A ") {
				return
			}
			p.granted = append(p.granted, strings.Fields(reply)[2])
		}
		p.longest = max(p.longest, time.Since(began))
	}
}

// lostAt counts the granted keys that a node does not hold.
func (p *pipeline) lostAt(n *hosttest.ClusterNode) (lost int) {
	for _, key := range p.granted {
		if lock, _, _ := n.Node.Lock(key); lock.Token == 0 {
			lost++
		}
	}
	return lost
}

func TestPlannedStopOnASlowLinkKeepsEveryAnsweredGrant(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		prefix string
		load   time.Duration
	}{
		"after a burst":             {"jobs/", 500 * time.Millisecond},
		"under load":                {"jobs/", time.Minute},
		"under load with long keys": {strings.Repeat("k", 500), time.Minute},
	} {
		hosttest.BubbleRun(t, name, func(t *testing.T) {
			var w wiring
			nodes := w.start(t, 2, -1)
			w.rate.Store(slowLink)

			load := &pipeline{caller: nodes[0].Caller(), prefix: c.prefix, batch: 100}
			var running sync.WaitGroup
			running.Go(func() { load.run(c.load) })
			time.Sleep(min(c.load, 3*time.Second) + time.Millisecond)
			nodes[0].StopWithin(5 * time.Second)
			running.Wait()
			nodes[1].AwaitStatus("the standby has taken over", func(replication.Status) bool { return nodes[1].Node.Serving() })

			if lost := load.lostAt(nodes[1]); lost > 0 || len(load.granted) < 1000 {
				t.Errorf("%d of %d answered grants are lost, want none of at least 1000", lost, len(load.granted))
			}
		})
	}
}

func TestAsynchronousRepliesDoNotWait(t *testing.T) {
	t.Parallel()
	freeze := func(w *wiring) { w.silentUntil.Store(time.Now().Add(1900 * time.Millisecond).UnixNano()) }
	for name, c := range map[string]struct {
		size, slow, batch int
		roundTrip         time.Duration
		// The fault comes after the load has run for warmUp.
		warmUp time.Duration
		fault  func(*wiring)
	}{
		"for a frozen standby under a steady load": {size: 2, slow: -1, batch: 5, warmUp: 1100 * time.Millisecond, fault: freeze},
		"for a frozen standby under a new load":    {size: 2, slow: -1, batch: 1, fault: freeze},
		"for a distant standby":                    {size: 2, slow: -1, batch: 10, roundTrip: 150 * time.Millisecond, warmUp: time.Second},
		"for a slow third node":                    {size: 3, slow: 2, batch: 5, fault: func(w *wiring) { w.rate.Store(slowLink / 4) }},
	} {
		hosttest.BubbleRun(t, name, func(t *testing.T) {
			w := wiring{roundTrip: c.roundTrip}
			nodes := w.start(t, c.size, c.slow)
			load := &pipeline{caller: nodes[0].Caller(), prefix: "jobs/", batch: c.batch}
			load.run(c.warmUp)
			if c.fault != nil {
				c.fault(&w)
			}

			load.longest = 0
			before := len(load.granted)
			load.run(2 * time.Second)
			if got, want := len(load.granted)-before, 2000*c.batch; got != want || load.longest > 0 {
				t.Errorf("got %d grants, and a wait of %s; want %d without a wait", got, load.longest, want)
			}
		})
	}
}

func TestRepliesGoOnWhileAReturningStandbyCatchesUpOnASlowLink(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		var w wiring
		nodes := w.start(t, 2, -1)
		w.silentUntil.Store(time.Now().Add(1500 * time.Millisecond).UnixNano())
		time.Sleep(time.Second)
		(&pipeline{caller: nodes[0].Caller(), prefix: "backlog/", batch: 100}).run(200 * time.Millisecond)
		w.rate.Store(slowLink / 2)

		load := &pipeline{caller: nodes[0].Caller(), prefix: "jobs/", batch: 1}
		load.run(4 * time.Second)
		if load.longest > 250*time.Millisecond || nodes[1].Node.Stats().Held >= 20_000 {
			t.Errorf("a reply took %s while the standby got to %d locks, want a short wait for one that is still behind",
				load.longest, nodes[1].Node.Stats().Held)
		}
	})
}
