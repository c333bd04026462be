package client_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
)

func TestSingleAddressHasTwoConnections(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		fx.client([]string{nodeA})
		checkEqual(t, "connections", len(fx.openLinks(nodeA)), 2)
		time.Sleep(time.Minute)
		if dials := fx.dialsTo(nodeA); len(dials) != 2 {
			t.Errorf("got %d dials, want 2", len(dials))
		}
	})
}

func TestSeveralAddressesHaveOneConnectionEach(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA, nodeB, nodeC}, func(t *testing.T, fx *fixture) {
		fx.client([]string{nodeA, nodeB, nodeC})
		time.Sleep(time.Minute)
		for _, addr := range []string{nodeA, nodeB, nodeC} {
			if n := len(fx.openLinks(addr)); n != 1 {
				t.Errorf("got %d connections to %s, want 1", n, addr)
			}
		}
	})
}

func TestConnectionsAreChosenRoundRobin(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA})
		for range 10 {
			fx.release(fx.acquire(c, "k"))
		}
		if used := countByLink(fx.requests(0)); used[0] != 10 || used[1] != 10 {
			t.Errorf("requests by connection: got %v, want 10 each", used)
		}
	})
}

func TestBrokenConnectionIsSkippedUntilRedialled(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA})
		fx.setDialMode(nodeA, dialRefused)
		fx.link(0).reset()
		for range 10 {
			fx.release(fx.acquire(c, "k"))
		}
		if used := countByLink(fx.requests(0)); used[0] != 0 || used[1] != 20 {
			t.Errorf("requests by connection: got %v, want all on the second", used)
		}
		fx.setDialMode(nodeA, dialAccepted)
		time.Sleep(4 * time.Second)
		for range 10 {
			fx.release(fx.acquire(c, "k"))
		}
		if used := countByLink(fx.requests(0)); used[1] != 30 || used[2] != 10 {
			t.Errorf("requests by connection: got %v, want half of the last 20 on the third", used)
		}
	})
}

// isRedialInterval reports whether interval is within 20% of 3 seconds.
func isRedialInterval(interval time.Duration) bool {
	return interval >= 2400*time.Millisecond && interval <= 3600*time.Millisecond
}

func TestRedialIsImmediateThenEvery3Seconds(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA, nodeB}, func(t *testing.T, fx *fixture) {
		fx.client([]string{nodeA, nodeB})
		time.Sleep(time.Minute)
		dropped, before := time.Now(), len(fx.dialsTo(nodeB))
		fx.stop(nodeB)
		time.Sleep(time.Minute)
		dials := fx.dialsTo(nodeB)[before:]
		if len(dials) < 16 || !dials[0].Equal(dropped) {
			t.Fatalf("got %d dials in a minute, the first after %s, want at least 16, the first at once", len(dials), dials[0].Sub(dropped))
		}
		for i := 1; i < len(dials); i++ {
			if interval := dials[i].Sub(dials[i-1]); !isRedialInterval(interval) {
				t.Errorf("dial %d came after %s, want about 3s", i, interval)
			}
		}
		fx.start(nodeB)
		time.Sleep(4 * time.Second)
		if n := len(fx.openLinks(nodeB)); n != 1 {
			t.Errorf("got %d connections after the restart, want 1", n)
		}
	})
}

// Guards against the bug in https://github.com/hashicorp/consul/issues/9469
func TestRedialsOfManyClientsAreSpreadOut(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA, nodeB}, func(t *testing.T, fx *fixture) {
		for range 100 {
			fx.client([]string{nodeA, nodeB})
		}
		fx.stop(nodeB)
		synctest.Wait()
		before := len(fx.dialsTo(nodeB))
		time.Sleep(4 * time.Second)
		buckets := make(map[time.Time]int)
		for _, at := range fx.dialsTo(nodeB)[before:] {
			buckets[at.Truncate(100*time.Millisecond)]++
		}
		for at, n := range buckets {
			if n > 30 {
				t.Errorf("%d of 100 clients redialled within 100ms at %s, want at most 30", n, at.Format("05.0"))
			}
		}
		if len(buckets) < 6 {
			t.Errorf("the redials span %d tenths of a second, want at least 6", len(buckets))
		}
	})
}

func TestServerThatClosesEveryConnectionIsNotFlooded(t *testing.T) {
	t.Parallel()
	for name, afterHello := range map[string]bool{"before the hello": false, "after the hello": true} {
		t.Run(name, func(t *testing.T) {
			simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
				var log logRecorder
				fx.closeEveryConnection(afterHello)
				fx.client([]string{nodeA}, logTo(log.add))
				time.Sleep(time.Minute)
				if n := len(fx.dialsTo(nodeA)); n < 30 || n > 100 {
					t.Errorf("got %d dials in a minute, want 30 to 100", n)
				}
				if n := log.len(); n > 400 {
					t.Errorf("got %d log lines in a minute, want at most 400", n)
				}
			})
		})
	}
}

// closeEveryConnection makes node A close each connection before or right after its hello reply.
// Dials hang after 2000 connections, so that a client without backoff cannot stall the test.
func (fx *fixture) closeEveryConnection(afterHello bool) {
	fx.onConnect(func(l *fakeLink) {
		if l.index > 2000 {
			fx.setDialMode(nodeA, dialHangs)
		}
		if !afterHello {
			l.up.faults.resetAt = 1
		}
	})
	fx.locked(func() {
		n := fx.nodes[nodeA]
		n.onHello = func(_ *session, r *wire.Request) (string, bool) { return formatReply(n.helloReply(r)), false }
	})
}

func TestHelloRetriesWithNewConnectionNumber(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		left := atomic.Int64{}
		left.Store(3)
		fx.locked(func() {
			n := fx.nodes[nodeA]
			n.onHello = func(s *session, r *wire.Request) (string, bool) {
				if left.Add(-1) < 0 {
					return formatReply(n.helloReply(r)), true
				}
				s.client, s.helloRefused = "", true
				return "E H client-in-use -", true
			}
		})
		c := fx.client([]string{nodeA})
		fx.release(fx.acquire(c, "k"))
		time.Sleep(10 * time.Second)
		checkEqual(t, "connections", len(fx.openLinks(nodeA)), 2)
	})
}

func TestManyCallersShareConnections(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA})
		fx.hold("k", time.Hour)
		ctx, cancel := context.WithCancel(t.Context())
		var got []<-chan result
		for range 500 {
			got = append(got, fx.acquireAsync(ctx, c, "k"))
		}
		fx.checkWaiters("k", 500)
		checkEqual(t, "dials", len(fx.allDials()), 2)
		cancel()
		for _, one := range got {
			checkIs(t, await(t, one).err, context.Canceled)
		}
		fx.checkWaiters("k", 0)
		fx.free("k")
	})
}
