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

// These tests drive a connection without its goroutines, to reach exact limits and orders of events
// that a server cannot produce reliably.

// withIdleConn runs a test on a connection that was never started. All dials of its client hang.
func withIdleConn(t *testing.T, test func(t *testing.T, c *Client, cn *conn)) {
	synctest.Test(t, func(t *testing.T) {
		c, err := New([]string{"a.test"}, WithDialer(func(ctx context.Context, _, _ string) (net.Conn, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		}))
		if err != nil {
			t.Fatal(err)
		}
		sock, _ := net.Pipe()
		cn := newConn(c.router.configured[0], sock, sock, credentials{})
		test(t, c, cn)
		cn.close(ErrClosed)
		_ = c.Close(t.Context())
		for _, left := range c.Leftovers() {
			t.Errorf("left behind: %s", left)
		}
	})
}

// adopt registers the connection as if the client had dialled it.
func (cn *conn) adopt() {
	cn.link.client.count.dials.Add(1)
	cn.link.client.router.connected(cn)
}

func TestSendersBlockOnFullBufferAndWakeTogether(t *testing.T) {
	t.Parallel()
	for _, want := range []error{nil, errServerClosed, context.Canceled} {
		withIdleConn(t, func(t *testing.T, c *Client, cn *conn) {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			send := func() error { return cn.send(ctx, c.newCall(wire.OpQuery, c.newTag(), "k"), nil) }
			post := func() error { return cn.post(ctx, &wire.Request{Op: wire.OpPing}, nil) }
			ping := func() error { cn.ping(0); return nil }
			full := make([]byte, maxOut, maxOut+100)
			for i, write := range []func() error{send, post, ping} {
				cn.out = full
				if err := write(); err != nil || len(cn.out) == maxOut {
					t.Errorf("sender %d added nothing at the limit: %v", i, err)
				}
			}
			size, done := len(cn.out), make(chan error, 4)
			for _, write := range []func() error{send, post, send, post} {
				go func() { done <- write() }()
			}
			cn.ping(0)
			synctest.Wait()
			if len(done) > 0 || len(cn.out) != size {
				t.Errorf("%d senders returned and %d bytes were added above the limit", len(done), len(cn.out)-size)
			}
			switch want {
			case nil:
				cn.swapBuffers()
			case errServerClosed:
				cn.close(want)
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

func TestGiveUpIsSentOnceAndItsMemoryIsBounded(t *testing.T) {
	t.Parallel()
	withIdleConn(t, func(t *testing.T, _ *Client, cn *conn) {
		cn.number = 2
		cn.giveUp([]uint64{1, 2, 3, 1, 4})
		if got := string(cn.swapBuffers()); got != "X 1\nX 3\nX 4\n" {
			t.Errorf("got %q, want X for 1, 3 and 4", got)
		}
		peak := 0
		for number := range uint64(3 * maxGivenUp) {
			cn.giveUp([]uint64{number})
			peak = max(peak, len(cn.givenUp))
		}
		if peak != maxGivenUp {
			t.Errorf("remembered up to %d connections, want %d", peak, maxGivenUp)
		}
	})
}

func TestBlockedAcquireEndsWithContextOrClose(t *testing.T) {
	t.Parallel()
	for _, want := range []error{context.Canceled, ErrClosed} {
		withIdleConn(t, func(t *testing.T, c *Client, cn *conn) {
			cn.out = make([]byte, maxOut+1)
			cn.adopt()
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			if want == ErrClosed {
				time.AfterFunc(time.Second, func() { _ = c.Close(ctx) })
			} else {
				time.AfterFunc(time.Second, cancel)
			}
			time.AfterFunc(2*time.Second, func() { cn.swapBuffers() })
			if _, err := c.Acquire(ctx, "k"); !errors.Is(err, want) || cn.hasPending() {
				t.Errorf("got %v, want %v; a request is pending: %t", err, want, cn.hasPending())
			}
		})
	}
}

func TestFailedSendIsNotAnAttempt(t *testing.T) {
	t.Parallel()
	withIdleConn(t, func(t *testing.T, c *Client, cn *conn) {
		cn.close(errServerClosed)
		ic := idempotentCall{op: wire.OpRelease, key: "k", token: 7, client: c, prefer: cn}
		if _, err := ic.tryOnce(t.Context()); err != nil || ic.attempts != 0 {
			t.Errorf("got %d attempts and %v, want 0 and nil", ic.attempts, err)
		}
	})
}

func TestGrantOvertakenByCloseIsReleased(t *testing.T) {
	t.Parallel()
	withIdleConn(t, func(t *testing.T, c *Client, cn *conn) {
		cn.adopt()
		done := make(chan error)
		go func() {
			_, err := c.Acquire(t.Context(), "k")
			done <- err
		}()
		synctest.Wait()
		cn.swapBuffers()
		_ = cn.handleLine([]byte("A#1 7 k"), 0)
		go func() { _ = c.Close(t.Context()) }()
		synctest.Wait()
		_, _ = cn.deliverReplies(0)
		err := <-done
		synctest.Wait()
		if sent := string(cn.swapBuffers()); !errors.Is(err, ErrClosed) || sent != "R#2 7 k\n" {
			t.Errorf("got %v and request %q, want ErrClosed and a release", err, sent)
		}
	})
}

func TestCallDefersContextUnlessDeadlineIsNear(t *testing.T) {
	t.Parallel()
	withIdleConn(t, func(t *testing.T, c *Client, cn *conn) {
		c.goroutines.Go(cn.monitor)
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
			start, ic := time.Now(), idempotentCall{op: wire.OpQuery, key: "k", client: c, prefer: cn, attemptTimeout: time.Second}
			if _, err := ic.run(ctx); !errors.Is(err, context.Canceled) || time.Since(start) != want {
				t.Errorf("deadline %s: got %v after %s, want %s", deadline, err, time.Since(start), want)
			}
		}
	})
}

// closeNotifyConn writes before it closes, as TLS does.
type closeNotifyConn struct{ net.Conn }

func (c closeNotifyConn) Close() error {
	_, _ = c.Write([]byte("bye"))
	return c.Conn.Close()
}

func TestOnlyOrderlyCloseWaitsForCloseNotify(t *testing.T) {
	t.Parallel()
	for cause, want := range map[error]time.Duration{ErrClosed: 100 * time.Millisecond, errLate: 0} {
		withIdleConn(t, func(t *testing.T, _ *Client, cn *conn) {
			cn.sock = closeNotifyConn{cn.raw}
			start := time.Now()
			if cn.close(cause); time.Since(start) != want {
				t.Errorf("%v: closing took %s, want %s", cause, time.Since(start), want)
			}
		})
	}
}

func TestStrayGrantsAreReleasedUpToTwiceTheBufferLimit(t *testing.T) {
	t.Parallel()
	withIdleConn(t, func(t *testing.T, _ *Client, cn *conn) {
		cn.out = make([]byte, 2*maxOut, 2*maxOut+100)
		for _, want := range []error{nil, errServerNotReading} {
			if err := cn.handleLine([]byte("A 7 k"), 0); err != want {
				t.Errorf("got %v, want %v", err, want)
			}
		}
	})
}

func TestPickSkipsAvoidedConnection(t *testing.T) {
	t.Parallel()
	var r router
	conns := []*conn{{number: 0}, {number: 1}, {number: 2}}
	r.usable.Store(&conns)
	for _, cn := range conns {
		if got := r.pick(cn.number, cn); got.number != (cn.number+1)%3 {
			t.Errorf("avoiding connection %d: got %d, want the next one", cn.number, got.number)
		}
	}
}

func TestUnavailableListsEachAddressOnce(t *testing.T) {
	t.Parallel()
	for _, errs := range [][]error{{errNotConnected, errServerClosed}, {errServerClosed, errNotConnected}} {
		r := router{configured: []*link{{addr: "a", err: errs[0]}, {addr: "a", err: errs[1]}}, extra: &link{addr: "b"}}
		if got, want := r.unavailable().Addrs, []AddrError{{"a", errServerClosed}, {"b", errLate}}; !slices.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	}
}

// A second event would reach the next user of the recycled call.
func TestScanSendsOneEventToDueCallsOnly(t *testing.T) {
	t.Parallel()
	withIdleConn(t, func(t *testing.T, c *Client, cn *conn) {
		const now = int64(time.Second)
		late, fresh := c.newCall(wire.OpAcquire, 1, "k"), c.newCall(wire.OpAcquire, 2, "k")
		late.deadline, fresh.sent, fresh.deadline = now, now-1, noLimit
		for _, cl := range []*call{fresh, late} {
			if err := cn.send(t.Context(), cl, nil); err != nil {
				t.Fatal(err)
			}
			if after := time.Duration(cn.nextScan - cl.sent); after != scanInterval {
				t.Errorf("the scan is due %s after the request, want %s", after, scanInterval)
			}
		}
		if pause := time.Duration(cn.scanPending(now) - now); pause != scanInterval || len(late.events) != 1 || len(fresh.events) != 0 {
			t.Errorf("got %d events for the late call, %d for the fresh one and a pause of %s, want 1, 0 and %s",
				len(late.events), len(fresh.events), pause, scanInterval)
		}
	})
}

func TestOnlyPendingRenewalCountsAsForgotten(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		op            wire.Op
		pending, want bool
	}{
		{wire.OpKeep, true, true},
		{wire.OpKeep, false, false},
		{wire.OpQuery, true, false},
	} {
		withIdleConn(t, func(t *testing.T, c *Client, cn *conn) {
			cl := c.newCall(test.op, c.newTag(), "k")
			if test.pending {
				cn.pending[cl.req.Tag] = cl
			}
			cn.removePending(cl)
			if got := cn.hasForgottenRenewals(); got != test.want {
				t.Errorf("%c with pending=%t: got %t, want %t", test.op, test.pending, got, test.want)
			}
		})
	}
}
