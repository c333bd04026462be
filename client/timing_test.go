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

func TestAllCallsGoOnAsSoonAsAConnectionIsUp(t *testing.T) {
	t.Parallel()
	play(t, []string{nodeA}, func(t *testing.T, w *world) {
		const delay = 30 * time.Millisecond
		w.trouble(func(*link) { time.Sleep(delay) })
		c := w.client([]string{nodeA})
		for range 3 {
			start := time.Now()
			for _, got := range []<-chan result{w.acquireLater(t.Context(), c, "a"), w.acquireLater(t.Context(), c, "b")} {
				w.release(w.granted(got))
			}
			equal(t, "time until both are granted", time.Since(start), delay)
			time.Sleep(3*time.Second - delay)
			w.reset(nodeA)
			synctest.Wait()
		}
	})
}

func TestACallHasTheClientDialAtOnceInEveryOutage(t *testing.T) {
	t.Parallel()
	play(t, []string{nodeA, nodeB}, func(t *testing.T, w *world) {
		w.moveSilently(nodeB)
		w.stop(nodeA)
		c := w.client([]string{nodeA, nodeB})
		for range 3 {
			w.stop(nodeB)
			time.Sleep(time.Second)
			w.start(nodeB)
			start := time.Now()
			w.release(w.acquire(c, "k"))
			equal(t, "time until the grant", time.Since(start), 0)
			time.Sleep(10 * time.Second)
		}
	})
}

func TestEveryCancellationIsNoticedWithin5ms(t *testing.T) {
	t.Parallel()
	play(t, []string{nodeA, nodeB}, func(t *testing.T, w *world) {
		c := w.client([]string{nodeA, nodeB})
		w.hold("k", time.Minute)
		for range 3 {
			ctx, cancel := context.WithCancel(t.Context())
			start, got := time.Now(), w.acquireLater(ctx, c, "k")
			cancel()
			if took := await(t, got).at.Sub(start); took > 5*time.Millisecond {
				t.Errorf("the acquire returned after %s", took)
			}
			time.Sleep(100 * time.Millisecond)
		}
		w.let("k")
	})
}

func TestShortDeadlinesAreMetExactly(t *testing.T) {
	t.Parallel()
	play(t, []string{nodeA}, func(t *testing.T, w *world) {
		c := w.client([]string{nodeA})
		w.on("", inTurn(wire.OpQuery, ignored))
		for _, ms := range []time.Duration{1, 4, 10, 11, 100} {
			time.Sleep(time.Second)
			start := time.Now()
			_, err := c.Query(w.within(ms*time.Millisecond), "k")
			matches(t, err, context.DeadlineExceeded)
			equal(t, "duration of the query", time.Since(start), ms*time.Millisecond)
		}
	})
}

func TestAllUnansweredAcquiresAreWithdrawnJustBeforeTheirDeadline(t *testing.T) {
	t.Parallel()
	play(t, []string{nodeA, nodeB}, func(t *testing.T, w *world) {
		c := w.client([]string{nodeA, nodeB})
		w.on("", inTurn(wire.OpAcquire, ignored))
		time.Sleep(time.Second)
		start := time.Now()
		want := make(map[<-chan result]time.Duration)
		for deadline, ms := range map[time.Duration]time.Duration{100: 90, 1000: 950, 2000: 1950} {
			for range 3 {
				want[w.acquireLater(w.within(deadline*time.Millisecond), c, "k")] = ms * time.Millisecond
			}
		}
		for got, took := range want {
			equal(t, "duration of the acquire", await(t, got).at.Sub(start), took)
		}
		equal(t, "dials", c.Stats().Dials, 2)
	})
}

func TestEachLateTryDoublesTheTimeAndChangesTheConnection(t *testing.T) {
	t.Parallel()
	play(t, []string{nodeA}, func(t *testing.T, w *world) {
		c, start := w.client([]string{nodeA}), time.Now()
		w.on("", inTurn(wire.OpQuery, ignored, ignored, served))
		_, err := c.Query(t.Context(), "k")
		matches(t, err, nil)
		tries := w.requests(wire.OpQuery)
		for i, at := range []time.Duration{time.Second, 3 * time.Second} {
			equal(t, "time of the try", tries[i+1].at.Sub(start), at)
			equal(t, "same connection", tries[i+1].s == tries[i].s, false)
		}
	})
}

func TestCloseWakesACallThatLooksForAServer(t *testing.T) {
	t.Parallel()
	play(t, []string{nodeA}, func(t *testing.T, w *world) {
		w.set(nodeA, hangs)
		c, start := w.client([]string{nodeA}), time.Now()
		got := w.acquireLater(t.Context(), c, "k")
		matches(t, c.Close(t.Context()), nil)
		matches(t, await(t, got).err, client.ErrClosed)
		equal(t, "duration of Close", time.Since(start), 0)
	})
}

func TestAWaiterHasItsFullPatienceInEveryOutage(t *testing.T) {
	t.Parallel()
	play(t, []string{nodeA}, func(t *testing.T, w *world) {
		w.hold("k", time.Hour)
		got := w.acquireLater(t.Context(), w.client([]string{nodeA}), "k")
		for range 3 {
			w.stop(nodeA)
			time.Sleep(4 * time.Second)
			w.start(nodeA)
			time.Sleep(time.Second / 2)
			pending(t, got)
			sent := w.requests(wire.OpAcquire)
			time.Sleep(time.Until(sent[len(sent)-1].at.Add(time.Second)))
		}
		w.let("k")
		w.release(w.granted(got))
	})
}

func TestEverySilentConnectionIsClosedAtItsPingTimeout(t *testing.T) {
	t.Parallel()
	play(t, []string{nodeA, nodeB}, func(t *testing.T, w *world) {
		w.client([]string{nodeA, nodeB}, client.WithPing(time.Second, 2500*time.Millisecond))
		for range 2 {
			l := w.open(nodeA)[0]
			time.Sleep(3500 * time.Millisecond)
			l.vanish()
			time.Sleep(3*time.Second - 1)
			equal(t, "closed before the timeout", l.client.isClosed(), false)
			time.Sleep(time.Nanosecond)
			synctest.Wait()
			equal(t, "closed at the timeout", l.client.isClosed(), true)
		}
	})
}

func TestAYoungConnectionIsRedialledAtOnceOnlyOnceIn3Seconds(t *testing.T) {
	t.Parallel()
	play(t, []string{nodeA, nodeB}, func(t *testing.T, w *world) {
		c := w.client([]string{nodeA, nodeB})
		for range 2 {
			for _, want := range []int{1, 0} {
				w.reset(nodeA)
				synctest.Wait()
				equal(t, "connections after the drop", len(w.open(nodeA)), want)
			}
			time.Sleep(2 * time.Second)
			time.Sleep(time.Second - w.timeQuery(c))
		}
	})
}

// lingeringConn stays usable for a moment after Close is called.
type lingeringConn struct{ net.Conn }

func (c lingeringConn) Close() error {
	time.Sleep(time.Millisecond)
	return c.Conn.Close()
}

func TestAHelloAnsweredAsTheDialTimesOutIsAFailedDial(t *testing.T) {
	t.Parallel()
	play(t, []string{nodeA}, func(t *testing.T, w *world) {
		c := w.client([]string{nodeA}, client.WithDialTimeout(time.Second),
			client.WithDialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
				conn, err := w.dial(ctx, network, addr)
				<-ctx.Done()
				return lingeringConn{conn}, err
			}))
		time.Sleep(2 * time.Second)
		equal(t, "counters", c.Stats(), client.Stats{Dials: 2, DialFailures: 2})
	})
}

func TestARefusedRenewalIsRetriedAfterATenthOfTheLease(t *testing.T) {
	t.Parallel()
	// Of a long lease only the remainder counts.
	for lease, want := range map[time.Duration]time.Duration{time.Second: 101 * time.Millisecond, 30 * time.Second: 2 * time.Second} {
		play(t, []string{nodeA}, func(t *testing.T, w *world) {
			w.on("", inTurn(wire.OpKeep, denied, served))
			w.acquire(w.client([]string{nodeA}), "k", client.WithLease(lease))
			time.Sleep(lease / 2)
			keeps := w.requests(wire.OpKeep)
			equal(t, "pause", keeps[1].at.Sub(keeps[0].at), want)
		})
	}
}

func TestAnUnansweredRenewalIsRetriedAfterASixthOfAShortLease(t *testing.T) {
	t.Parallel()
	play(t, []string{nodeA}, func(t *testing.T, w *world) {
		w.on("", inTurn(wire.OpKeep, ignored, served))
		lock, start := w.acquire(w.client([]string{nodeA}), "k", client.WithLease(600*time.Millisecond)), time.Now()
		time.Sleep(400 * time.Millisecond)
		equal(t, "deadline", lock.Deadline().Sub(start), 900*time.Millisecond)
	})
}

func TestPingTimesMayBeOneMillisecond(t *testing.T) {
	t.Parallel()
	play(t, []string{nodeA}, func(t *testing.T, w *world) {
		w.client([]string{nodeA}, client.WithPing(time.Millisecond, time.Millisecond))
		time.Sleep(3500 * time.Microsecond)
		equal(t, "pings on two connections", len(w.requests(wire.OpPing)), 6)
	})
}
