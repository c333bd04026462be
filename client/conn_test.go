package client

import (
	"context"
	"errors"
	"net"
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
