package client

import (
	"context"
	"errors"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
)

// These tests drive a connection without its reader and writer, to reach exact limits and
// orders of events that a server cannot bring about at will.

// withIdleConn runs a test on a connection that nothing serves. All dials of its client hang.
func withIdleConn(t *testing.T, test func(t *testing.T, c *Client, n *conn)) {
	synctest.Test(t, func(t *testing.T) {
		c, err := New([]string{"a.test"}, WithDialer(func(ctx context.Context, _, _ string) (net.Conn, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		}))
		if err != nil {
			t.Fatal(err)
		}
		sock, _ := net.Pipe()
		n := newConn(c.routes.given[0], sock, sock)
		test(t, c, n)
		n.close(ErrClosed)
		_ = c.Close(t.Context())
		for _, left := range c.Leftovers() {
			t.Errorf("left behind: %s", left)
		}
	})
}

// adopt has the client use the connection as if it had dialled it.
func (n *conn) adopt() {
	n.link.client.count.dials.Add(1)
	n.link.client.routes.up(n)
}

func TestAllSendersWaitForRoomAndWakeAtOnce(t *testing.T) {
	t.Parallel()
	for _, want := range []error{nil, errHungUp, context.Canceled} {
		withIdleConn(t, func(t *testing.T, c *Client, n *conn) {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			send := func() error { return n.send(ctx, c.newCall(wire.OpQuery, c.tag(), "k"), nil) }
			post := func() error { return n.post(ctx, &wire.Request{Op: wire.OpPing}, nil) }
			ping := func() error { n.ping(0); return nil }
			full := make([]byte, maxOut, maxOut+100)
			for i, write := range []func() error{send, post, ping} {
				n.out = full
				if err := write(); err != nil || len(n.out) == maxOut {
					t.Errorf("sender %d added nothing at the limit: %v", i, err)
				}
			}
			size, done := len(n.out), make(chan error, 4)
			for _, write := range []func() error{send, post, send, post} {
				go func() { done <- write() }()
			}
			n.ping(0)
			synctest.Wait()
			if len(done) > 0 || len(n.out) != size {
				t.Errorf("%d senders returned and %d bytes were added above the limit", len(done), len(n.out)-size)
			}
			switch want {
			case nil:
				n.takeOut()
			case errHungUp:
				n.close(want)
			default:
				cancel()
			}
			for range cap(done) {
				if err := <-done; err != want {
					t.Errorf("got %v, want %v", err, want)
				}
			}
		})
	}
}

func TestAConnectionGivesUpEachOtherOneOnceAndRemembersABoundedNumber(t *testing.T) {
	t.Parallel()
	withIdleConn(t, func(t *testing.T, _ *Client, n *conn) {
		n.n = 2
		n.giveUp([]uint64{1, 2, 3, 1, 4})
		if got := string(n.takeOut()); got != "X 1\nX 3\nX 4\n" {
			t.Errorf("sent %q", got)
		}
		most := 0
		for number := range uint64(3 * maxGivenUp) {
			n.giveUp([]uint64{number})
			most = max(most, len(n.givenUp))
		}
		if most != maxGivenUp {
			t.Errorf("remembered up to %d connections, want %d", most, maxGivenUp)
		}
	})
}

func TestAnAcquireThatWaitsForRoomEndsWithItsContextOrTheClient(t *testing.T) {
	t.Parallel()
	for _, want := range []error{context.Canceled, ErrClosed} {
		withIdleConn(t, func(t *testing.T, c *Client, n *conn) {
			n.out = make([]byte, maxOut+1)
			n.adopt()
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			if want == ErrClosed {
				time.AfterFunc(time.Second, func() { _ = c.Close(ctx) })
			} else {
				time.AfterFunc(time.Second, cancel)
			}
			time.AfterFunc(2*time.Second, func() { n.takeOut() })
			if _, err := c.Acquire(ctx, "k"); !errors.Is(err, want) || n.busy() {
				t.Errorf("got %v, want %v; a request is pending: %t", err, want, n.busy())
			}
		})
	}
}

func TestAReleaseThatAConnectionRejectedDoesNotCountAsATry(t *testing.T) {
	t.Parallel()
	withIdleConn(t, func(t *testing.T, c *Client, n *conn) {
		n.close(errHungUp)
		q := question{op: wire.OpRelease, key: "k", token: 7, client: c, prefer: n}
		if _, err := q.try(t.Context()); err != nil || q.tries != 0 {
			t.Errorf("got %d tries and %v", q.tries, err)
		}
	})
}

func TestAGrantThatCloseOvertakesIsReleased(t *testing.T) {
	t.Parallel()
	withIdleConn(t, func(t *testing.T, c *Client, n *conn) {
		n.adopt()
		done := make(chan error)
		go func() {
			_, err := c.Acquire(t.Context(), "k")
			done <- err
		}()
		synctest.Wait()
		n.takeOut()
		_ = n.take([]byte("A#1 7 k"), 0)
		go func() { _ = c.Close(t.Context()) }()
		synctest.Wait()
		_, _ = n.takeLines(0)
		err := <-done
		synctest.Wait()
		if sent := string(n.takeOut()); !errors.Is(err, ErrClosed) || sent != "R#2 7 k\n" {
			t.Errorf("got %v and sent %q", err, sent)
		}
	})
}

// Listening to a context that many callers share is costly, so a call puts it off if it can.
func TestACallListensToItsContextAtOnceOnlyIfTheDeadlineIsNear(t *testing.T) {
	t.Parallel()
	withIdleConn(t, func(t *testing.T, c *Client, n *conn) {
		c.running.Go(n.watch)
		const ms = time.Millisecond
		for deadline, want := range map[time.Duration]time.Duration{0: 5 * ms, 10 * ms: 0, 11 * ms: 5 * ms} {
			time.Sleep(time.Second)
			ctx, cancel := context.WithCancel(t.Context())
			if deadline > 0 {
				var stop func()
				ctx, stop = context.WithTimeout(ctx, deadline)
				defer stop()
			}
			cancel()
			start, q := time.Now(), question{op: wire.OpQuery, key: "k", client: c, prefer: n, attempt: time.Second}
			if _, err := q.ask(ctx); !errors.Is(err, context.Canceled) || time.Since(start) != want {
				t.Errorf("deadline %s: got %v after %s, want %s", deadline, err, time.Since(start), want)
			}
		}
	})
}

// politeConn writes before it closes, as TLS does.
type politeConn struct{ net.Conn }

func (c politeConn) Close() error {
	_, _ = c.Write([]byte("bye"))
	return c.Conn.Close()
}

func TestOnlyCloseWaitsForABlockedGoodbyeAndOnlyFor100ms(t *testing.T) {
	t.Parallel()
	for why, want := range map[error]time.Duration{ErrClosed: 100 * time.Millisecond, errLate: 0} {
		withIdleConn(t, func(t *testing.T, _ *Client, n *conn) {
			n.nc = politeConn{n.raw}
			start := time.Now()
			if n.close(why); time.Since(start) != want {
				t.Errorf("%v: closing took %s, want %s", why, time.Since(start), want)
			}
		})
	}
}

func TestStrayGrantsAreReleasedUntilTheBufferIsTwiceFull(t *testing.T) {
	t.Parallel()
	withIdleConn(t, func(t *testing.T, _ *Client, n *conn) {
		n.out = make([]byte, 2*maxOut, 2*maxOut+100)
		for _, want := range []error{nil, errReadsNothing} {
			if err := n.take([]byte("A 7 k"), 0); err != want {
				t.Errorf("got %v, want %v", err, want)
			}
		}
	})
}

func TestTheTurnOfAnAvoidedConnectionPassesToTheNext(t *testing.T) {
	t.Parallel()
	var r routes
	conns := []*conn{{n: 0}, {n: 1}, {n: 2}}
	r.usable.Store(&conns)
	for _, n := range conns {
		if got := r.next(n.n, n); got.n != (n.n+1)%3 {
			t.Errorf("the turn of connection %d passed to %d", n.n, got.n)
		}
	}
}

func TestUnavailableNamesEachAddressOnceWithItsFailure(t *testing.T) {
	t.Parallel()
	for _, errs := range [][]error{{errNotYet, errHungUp}, {errHungUp, errNotYet}} {
		r := routes{given: []*link{{addr: "a", err: errs[0]}, {addr: "a", err: errs[1]}}, extra: &link{addr: "b"}}
		if got, want := r.unavailable().Addrs, []AddrError{{"a", errHungUp}, {"b", errLate}}; !slices.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	}
}

// A second message would reach the next user of the call.
func TestTheWatchTellsOnlyDueCallsOnceAndThenRests(t *testing.T) {
	t.Parallel()
	withIdleConn(t, func(t *testing.T, c *Client, n *conn) {
		const now = int64(time.Second)
		late, fresh := c.newCall(wire.OpAcquire, 1, "k"), c.newCall(wire.OpAcquire, 2, "k")
		late.limit, fresh.sent, fresh.limit = now, now-1, noLimit
		for _, k := range []*call{fresh, late} {
			if err := n.send(t.Context(), k, nil); err != nil {
				t.Fatal(err)
			}
			if after := time.Duration(n.soonest - k.sent); after != rest {
				t.Errorf("the watch is due %s after the request", after)
			}
		}
		if pause := time.Duration(n.failLate(now) - now); pause != rest || len(late.told) != 1 || len(fresh.told) != 0 {
			t.Errorf("the late call got %d messages, the fresh one %d; the watch rests for %s", len(late.told), len(fresh.told), pause)
		}
	})
}
