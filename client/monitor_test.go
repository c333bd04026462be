package client_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/lockcore/wire"
)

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

// A program may pass the longest duration to turn pings off.
func TestHugePingTimesDoNotOverflow(t *testing.T) {
	t.Parallel()
	const longest = time.Duration(1<<63 - 1)
	t.Run("interval", func(t *testing.T) {
		simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
			fx.allowLeftovers, fx.history.maxSilence = true, time.Hour
			fx.client([]string{nodeA}, client.WithPing(longest, time.Second))
			time.Sleep(time.Second)
			fx.intercept(nodeA, func(s *session, r *wire.Request) action {
				if r.Op != wire.OpPing {
					return action{}
				}
				t.Error("got a ping, want none")
				fx.setDialMode(nodeA, dialRefused)
				return action{resetBefore: true}
			})
			fx.reset(nodeA)
			time.Sleep(10 * time.Second)
		})
	})
	t.Run("timeout", func(t *testing.T) {
		simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
			fx.onConnect(func(l *fakeLink) { l.up.faults.delay = time.Millisecond })
			c := fx.client([]string{nodeA}, client.WithPing(time.Hour, longest))
			time.Sleep(time.Second)
			lock, err := c.TryAcquire(t.Context(), "k")
			if err != nil {
				t.Fatalf("acquire: %v", err)
			}
			fx.release(lock)
		})
	})
}

func TestSilentConnectionIsClosedAtPingTimeout(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA, nodeB}, func(t *testing.T, fx *fixture) {
		fx.client([]string{nodeA, nodeB}, client.WithPing(time.Second, 2500*time.Millisecond))
		for range 2 {
			l := fx.openLinks(nodeA)[0]
			time.Sleep(3500 * time.Millisecond)
			l.blackhole()
			time.Sleep(3*time.Second - 1)
			checkEqual(t, "closed before the timeout", l.client.isClosed(), false)
			time.Sleep(time.Nanosecond)
			synctest.Wait()
			checkEqual(t, "closed at the timeout", l.client.isClosed(), true)
		}
	})
}

func TestPingTimesMayBeOneMillisecond(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		fx.client([]string{nodeA}, client.WithPing(time.Millisecond, time.Millisecond))
		time.Sleep(3500 * time.Microsecond)
		checkEqual(t, "pings on two connections", len(fx.requests(wire.OpPing)), 6)
	})
}
