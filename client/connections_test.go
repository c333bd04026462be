package client_test

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/client"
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

// countByLink counts the requests with a key on each connection.
func countByLink(requests []request) map[int]int {
	used := make(map[int]int)
	for _, a := range requests {
		if len(a.Key) > 0 {
			used[a.session.link.index]++
		}
	}
	return used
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

func TestHalfOpenConnectionIsClosed(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		fx.client([]string{nodeA})
		fx.link(0).blackhole()
		time.Sleep(client.DefaultPingInterval + client.DefaultPingTimeout + time.Second)
		if !fx.link(0).client.isClosed() {
			t.Error("the half-open connection was not closed")
		}
		if n := len(fx.openLinks(nodeA)); n != 2 || fx.link(1).client.isClosed() {
			t.Errorf("got %d connections, want the good one and a new one", n)
		}
	})
}

func TestPingsFollowConfiguredInterval(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		fx.client([]string{nodeA}, client.WithPing(200*time.Millisecond, 300*time.Millisecond))
		time.Sleep(10 * time.Second)
		if n := len(fx.requests(wire.OpPing)); n < 90 || n > 102 {
			t.Errorf("got %d pings in 10s on two connections, want 90 to 102", n)
		}
		fx.link(0).blackhole()
		time.Sleep(501 * time.Millisecond)
		if !fx.link(0).client.isClosed() {
			t.Error("the half-open connection was not closed after interval and timeout")
		}
	})
}

func TestSlowConnectionStaysOpen(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		fx.onConnect(func(l *fakeLink) { l.up.faults.delay, l.down.faults.delay = 200*time.Millisecond, 200*time.Millisecond })
		c := fx.client([]string{nodeA})
		fx.release(fx.acquire(c, "k"))
		time.Sleep(time.Minute)
		checkEqual(t, "dials", len(fx.dialsTo(nodeA)), 2)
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

func TestErrorReportsFullServer(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		full := atomic.Bool{}
		full.Store(true)
		fx.locked(func() {
			n := fx.nodes[nodeA]
			n.onHello = func(_ *session, r *wire.Request) (string, bool) {
				if !full.Load() {
					return formatReply(n.helloReply(r)), true
				}
				return "E malformed too many connections; try again later", false
			}
		})
		c := fx.client([]string{nodeA})
		_, err := c.Acquire(t.Context(), "k")
		checkIs(t, err, client.ErrUnavailable)
		if !strings.Contains(fmt.Sprint(err), "too many connections") {
			t.Errorf("got %v, want the server's reason", err)
		}
		full.Store(false)
		fx.release(fx.acquire(c, "k"))
	})
}

func TestNewRejectsBadAddressesAndOptions(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		net := newFakeNet()
		for _, addrs := range [][]string{nil, {}, {""}, {"a.test:7301", ""}, {"a.test:7301,"}, {"unix/"}, {"a b:1:2"}} {
			if c, err := newClient(t, addrs, client.WithDialer(net.dial)); err == nil {
				t.Errorf("%q was accepted, want an error", addrs)
				_ = c.Close(t.Context())
			}
		}
		for name, opt := range map[string]client.Option{
			"TLS": client.WithTLS(nil), "dialer": client.WithDialer(nil), "logger": client.WithLogger(nil),
			"ping": client.WithPing(0, time.Second), "dial timeout": client.WithDialTimeout(0),
			"unavailable": client.WithUnavailableAfter(-1),
		} {
			if c, err := newClient(t, []string{nodeA}, client.WithDialer(net.dial), opt); err == nil {
				t.Errorf("a bad %s was accepted, want an error", name)
				_ = c.Close(t.Context())
			}
		}
	})
}

// A program that splits a list at its commas leaves spaces in the elements.
func TestEveryAddressOfListIsDialled(t *testing.T) {
	t.Parallel()
	for _, addrs := range [][]string{
		strings.Split("a.test:7301, b.test:7301", ","), strings.Fields("a.test:7301, b.test:7301"), {"a.test,b.test"},
		{"a.test:7301", "A.test:7301", "tcp://b.test:7301\r\n", " b.test"},
	} {
		synctest.Test(t, func(t *testing.T) {
			net := newFakeNet()
			c, err := newClient(t, addrs, client.WithDialer(net.dial))
			if err != nil {
				t.Fatalf("%q: %v", addrs, err)
			}
			synctest.Wait()
			_ = c.Close(t.Context())
			var dialled []string
			for _, d := range net.dials {
				dialled = append(dialled, d.addr)
			}
			slices.Sort(dialled)
			if want := []string{"a.test:7301", "b.test:7301"}; !slices.Equal(dialled, want) {
				t.Errorf("%q: got dials to %q, want %q", addrs, dialled, want)
			}
		})
	}
}

func TestDuplicateAddressIsLogged(t *testing.T) {
	t.Parallel()
	hang := func(ctx context.Context, _, _ string) (net.Conn, error) {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	for list, want := range map[string]int{"a.test,b.test": 0, "a.test,A.test:7301": 1} {
		synctest.Test(t, func(t *testing.T) {
			var log logRecorder
			c, err := newClient(t, []string{list}, client.WithDialer(hang), logTo(log.add))
			if err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
			checkEqual(t, "log lines for "+list, log.len(), want)
			_ = c.Close(t.Context())
		})
	}
}

func TestCustomDialerGetsUnusualAddressUnchanged(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const odd = "zone/a!b:primary"
		net := newFakeNet()
		c, err := newClient(t, []string{odd}, client.WithDialer(net.dial))
		if err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		_ = c.Close(t.Context())
		if len(net.dials) == 0 || net.dials[0].addr != odd {
			t.Errorf("got dials %v, want %q first", net.dials, odd)
		}
		if _, err := newClient(t, []string{odd}); err == nil || !strings.Contains(err.Error(), "cannot be in an address") {
			t.Errorf("default dialer: got %v, want an address error", err)
		}
	})
}

func TestUnixSocketIsDialledByPath(t *testing.T) {
	t.Parallel()
	for _, path := range []string{"/run/lock.sock", "/run/lock,a.sock"} {
		simulate(t, []string{path}, func(t *testing.T, fx *fixture) {
			fx.locked(func() { fx.active = "unix/" + path; fx.nodes[path].addr = fx.active })
			c := fx.client([]string{"unix/" + path})
			fx.release(fx.acquire(c, "k"))
			if d := fx.allDials()[0]; d.network != "unix" || d.addr != path {
				t.Errorf("dialled %s %s, want unix %s", d.network, d.addr, path)
			}
		})
	}
}
