package client_test

import (
	"context"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// These tests compare exact virtual times, because a retry timer or the next ping would
// hide a missed wake-up.

func TestAllCallsProceedAsSoonAsConnected(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		const delay = 30 * time.Millisecond
		fx.onConnect(func(*fakeLink) { time.Sleep(delay) })
		c := fx.client([]string{nodeA})
		for range 3 {
			start := time.Now()
			for _, got := range []<-chan result{fx.acquireAsync(t.Context(), c, "a"), fx.acquireAsync(t.Context(), c, "b")} {
				fx.release(fx.awaitGrant(got))
			}
			checkEqual(t, "time until both are granted", time.Since(start), delay)
			time.Sleep(3*time.Second - delay)
			fx.reset(nodeA)
			synctest.Wait()
		}
	})
}

func TestCallTriggersImmediateDialInEveryOutage(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA, nodeB}, func(t *testing.T, fx *fixture) {
		fx.activateSilently(nodeB)
		fx.stop(nodeA)
		c := fx.client([]string{nodeA, nodeB})
		for range 3 {
			fx.stop(nodeB)
			time.Sleep(time.Second)
			fx.start(nodeB)
			start := time.Now()
			fx.release(fx.acquire(c, "k"))
			checkEqual(t, "time until the grant", time.Since(start), 0)
			time.Sleep(10 * time.Second)
		}
	})
}

func TestEveryCancellationIsNoticedWithin5ms(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA, nodeB}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA, nodeB})
		fx.hold("k", time.Minute)
		for range 3 {
			ctx, cancel := context.WithCancel(t.Context())
			start, got := time.Now(), fx.acquireAsync(ctx, c, "k")
			cancel()
			if took := await(t, got).at.Sub(start); took > 5*time.Millisecond {
				t.Errorf("took %s, want at most 5ms", took)
			}
			time.Sleep(100 * time.Millisecond)
		}
		fx.free("k")
	})
}

func TestShortDeadlinesAreMetExactly(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA})
		fx.intercept("", sequence(wire.OpQuery, ignored))
		for _, ms := range []time.Duration{1, 4, 10, 11, 100} {
			time.Sleep(time.Second)
			start := time.Now()
			_, err := c.Query(fx.timeout(ms*time.Millisecond), "k")
			checkIs(t, err, context.DeadlineExceeded)
			checkEqual(t, "duration of the query", time.Since(start), ms*time.Millisecond)
		}
	})
}

func TestUnansweredAcquiresAreCancelledJustBeforeDeadline(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA, nodeB}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA, nodeB})
		fx.intercept("", sequence(wire.OpAcquire, ignored))
		time.Sleep(time.Second)
		start := time.Now()
		want := make(map[<-chan result]time.Duration)
		for deadline, ms := range map[time.Duration]time.Duration{100: 90, 1000: 950, 2000: 1950} {
			for range 3 {
				want[fx.acquireAsync(fx.timeout(deadline*time.Millisecond), c, "k")] = ms * time.Millisecond
			}
		}
		for got, took := range want {
			checkEqual(t, "duration of the acquire", await(t, got).at.Sub(start), took)
		}
		checkEqual(t, "dials", c.Stats().Dials, 2)
	})
}

func TestLateAttemptDoublesTimeoutAndSwitchesConnection(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c, start := fx.client([]string{nodeA}), time.Now()
		fx.intercept("", sequence(wire.OpQuery, ignored, ignored, served))
		_, err := c.Query(t.Context(), "k")
		checkIs(t, err, nil)
		attempts := fx.requests(wire.OpQuery)
		for i, at := range []time.Duration{time.Second, 3 * time.Second} {
			checkEqual(t, "time of the attempt", attempts[i+1].at.Sub(start), at)
			checkEqual(t, "same connection", attempts[i+1].session == attempts[i].session, false)
		}
	})
}

func TestCloseWakesCallWaitingForServer(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		fx.setDialMode(nodeA, dialHangs)
		c, start := fx.client([]string{nodeA}), time.Now()
		got := fx.acquireAsync(t.Context(), c, "k")
		checkIs(t, c.Close(t.Context()), nil)
		checkIs(t, await(t, got).err, client.ErrClosed)
		checkEqual(t, "duration of Close", time.Since(start), 0)
	})
}

func TestWaiterGetsFullTimeoutInEveryOutage(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		fx.hold("k", time.Hour)
		got := fx.acquireAsync(t.Context(), fx.client([]string{nodeA}), "k")
		for range 3 {
			fx.stop(nodeA)
			time.Sleep(4 * time.Second)
			fx.start(nodeA)
			time.Sleep(time.Second / 2)
			checkPending(t, got)
			sent := fx.requests(wire.OpAcquire)
			time.Sleep(time.Until(sent[len(sent)-1].at.Add(time.Second)))
		}
		fx.free("k")
		fx.release(fx.awaitGrant(got))
	})
}

func TestImmediateRedialHappensOnceIn3Seconds(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA, nodeB}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA, nodeB})
		for range 2 {
			for _, want := range []int{1, 0} {
				fx.reset(nodeA)
				synctest.Wait()
				checkEqual(t, "connections after the drop", len(fx.openLinks(nodeA)), want)
			}
			time.Sleep(2 * time.Second)
			time.Sleep(time.Second - fx.timeQuery(c))
		}
	})
}

// slowCloseConn stays usable for a moment after Close is called.
type slowCloseConn struct{ net.Conn }

func (c slowCloseConn) Close() error {
	time.Sleep(time.Millisecond)
	return c.Conn.Close()
}

func TestHelloReplyAtDialTimeoutIsFailedDial(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA}, client.WithDialTimeout(time.Second),
			client.WithDialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
				conn, err := fx.dial(ctx, network, addr)
				<-ctx.Done()
				return slowCloseConn{conn}, err
			}))
		time.Sleep(2 * time.Second)
		checkEqual(t, "counters", c.Stats(), client.Stats{Dials: 2, DialFailures: 2})
	})
}

func TestRefusedRenewalIsRetriedAfterTenthOfLease(t *testing.T) {
	t.Parallel()
	// For a long lease, the pause is a tenth of the remaining time.
	for lease, want := range map[time.Duration]time.Duration{time.Second: 101 * time.Millisecond, 30 * time.Second: 2 * time.Second} {
		simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
			fx.intercept("", sequence(wire.OpKeep, denied, served))
			fx.acquire(fx.client([]string{nodeA}), "k", client.WithLease(lease))
			time.Sleep(lease / 2)
			keeps := fx.requests(wire.OpKeep)
			checkEqual(t, "pause", keeps[1].at.Sub(keeps[0].at), want)
		})
	}
}

func TestUnansweredRenewalIsRetriedAfterSixthOfShortLease(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		fx.intercept("", sequence(wire.OpKeep, ignored, served))
		lock, start := fx.acquire(fx.client([]string{nodeA}), "k", client.WithLease(600*time.Millisecond)), time.Now()
		time.Sleep(400 * time.Millisecond)
		checkEqual(t, "deadline", lock.Deadline().Sub(start), 900*time.Millisecond)
	})
}
