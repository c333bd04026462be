package client_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// The shorter Keep is still in transit on another connection when the longer one is answered.
func TestDelayedShorterKeepCannotShortenLease(t *testing.T) {
	t.Parallel()
	for slow := range 2 {
		t.Run(fmt.Sprint("connection ", slow), func(t *testing.T) {
			simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
				c := fx.client([]string{nodeA})
				lock := fx.acquire(c, "k", client.WithLease(time.Minute), client.WithoutRenewal())
				fx.link(slow).up.setDelay(3 * time.Second)
				mustKeep(t, lock, 5*time.Second)
				go func() { _, _ = c.Query(t.Context(), "other") }()
				synctest.Wait()
				mustKeep(t, lock, time.Minute)
				for range 30 {
					time.Sleep(500 * time.Millisecond)
					if token, _ := fx.holder("k"); lock.Err() == nil && token != lock.Token() {
						t.Fatalf("the lock has %s left, but has expired at the server", time.Until(lock.Deadline()))
					}
				}
				fx.release(lock)
			})
		})
	}
}

func mustKeep(t *testing.T, lock *client.Lock, lease time.Duration) {
	t.Helper()
	if err := lock.Keep(t.Context(), lease); err != nil {
		t.Fatalf("keep for %s: %v", lease, err)
	}
}

func TestRenewalQueuedBehindKeepUsesNewLease(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA})
		lock := fx.acquire(c, "k", client.WithLease(9*time.Second))
		fx.intercept("", once(wire.OpKeep, action{delay: 400 * time.Millisecond}))
		time.Sleep(2800 * time.Millisecond)
		mustKeep(t, lock, time.Hour)
		time.Sleep(time.Minute)
		if left := time.Until(lock.Deadline()); left < 50*time.Minute {
			t.Errorf("got a remaining lease of %s, want at least 50m", left)
		}
		fx.release(lock)
	})
}

// A process that was paused while it waited would otherwise work alongside the next holder.
func TestExpiredGrantIsNotReturned(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA})
		fx.hold("k", time.Hour)
		got := fx.acquireAsync(t.Context(), c, "k", client.WithLease(time.Second))
		for _, l := range fx.openLinks(nodeA) {
			l.down.setDelay(3 * time.Second)
		}
		fx.free("k")
		synctest.Wait()
		for _, l := range fx.openLinks(nodeA) {
			l.down.setDelay(0)
		}
		time.Sleep(2 * time.Second)
		next := fx.hold("k", 10*time.Second)
		time.Sleep(5 * time.Second)
		checkPending(t, got)
		lock := fx.awaitGrant(got)
		if token, _ := fx.holder("k"); lock.Token() <= next || token != lock.Token() {
			t.Errorf("got token %d, want the server's %d, greater than %d", lock.Token(), token, next)
		}
		fx.release(lock)
	})
}

func TestCancelDuringConfirmationReleasesGrant(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA})
		fx.hold("k", 3*time.Second)
		ctx, cancel := context.WithCancel(t.Context())
		got := fx.acquireAsync(ctx, c, "k", client.WithLease(5*time.Second))
		fx.intercept("", once(wire.OpKeep, action{delay: 500 * time.Millisecond}))
		time.Sleep(3100 * time.Millisecond)
		checkPending(t, got)
		cancel()
		checkIs(t, await(t, got).err, context.Canceled)
		if token, _ := fx.holder("k"); token != 0 {
			t.Errorf("got holder %d, want none", token)
		}
	})
}

// A try never queues, so the client must count its lease from the request.
func TestLateReplyToTryDoesNotExtendLease(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA})
		for _, l := range fx.openLinks(nodeA) {
			l.down.setDelay(2 * time.Second)
		}
		lock, err := c.TryAcquire(t.Context(), "k", client.WithLease(1500*time.Millisecond))
		if err != nil {
			t.Fatalf("acquire: %v", err)
		}
		if token, _ := fx.holder("k"); token == 0 && lock.Err() == nil {
			t.Errorf("the lock has %s left, but has expired at the server", time.Until(lock.Deadline()))
		}
		_ = lock.Release(t.Context())
	})
}

func TestErrReportsExpiryBeforeTimerFires(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA})
		held := 0
		for range 200 {
			lock := fx.acquire(c, "k", client.WithLease(time.Second), client.WithoutRenewal())
			time.Sleep(time.Until(lock.Deadline()))
			if lock.Err() == nil {
				held++
			}
			_ = lock.Release(t.Context())
		}
		checkEqual(t, "locks still held at their deadline", held, 0)
	})
}

// This test runs in real time, because a goroutine that is blocked on a mutex stalls virtual time.
func TestLogHandlerMayUseClient(t *testing.T) {
	t.Parallel()
	var created atomic.Pointer[client.Client]
	useClient := func(string) {
		if c := created.Load(); c != nil {
			_ = c.Stats()
		}
	}
	ready := make(chan struct{})
	refuse := func(context.Context, string, string) (net.Conn, error) {
		<-ready
		return nil, errors.New("connection refused")
	}
	c, err := newClient(t, []string{nodeA}, client.WithDialer(refuse), logTo(useClient), client.WithUnavailableAfter(0))
	if err != nil {
		t.Fatal(err)
	}
	created.Store(c)
	close(ready)
	queried := make(chan error, 1)
	go func() {
		_, err := c.Query(t.Context(), "k")
		queried <- err
	}()
	select {
	case err := <-queried:
		checkIs(t, err, client.ErrUnavailable)
		_ = c.Close(t.Context())
	case <-time.After(time.Minute):
		t.Error("the client is stuck in its own log handler")
	}
}

// The server's max_lease may have been lowered, and frequent retries would not change that.
func TestRefusedRenewalBacksOff(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA})
		lock := fx.acquire(c, "k", client.WithLease(time.Hour))
		fx.intercept("", sequence(wire.OpKeep, refusing(wire.CodeBadLease)))
		time.Sleep(50 * time.Minute)
		if n := len(fx.requests(wire.OpKeep)); n > 1000 {
			t.Errorf("got %d renewals in 50 minutes, want at most 1000", n)
		}
		fx.release(lock)
	})
}

// contextErrorConn wraps context.Canceled in its read errors, as adapters of some transports do.
type contextErrorConn struct{ net.Conn }

func (c contextErrorConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if err != nil {
		err = errors.Join(err, context.Canceled)
	}
	return n, err
}

func TestConnectionErrorNeverMatchesContextError(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		dial := func(ctx context.Context, network, addr string) (net.Conn, error) {
			conn, err := fx.dial(ctx, network, addr)
			if err != nil {
				return nil, err
			}
			return contextErrorConn{conn}, nil
		}
		c := fx.client([]string{nodeA}, client.WithDialer(dial), client.WithUnavailableAfter(0))
		fx.intercept("", func(_ *session, r *wire.Request) action {
			return action{resetBefore: len(r.Key) > 0}
		})
		_, err := c.Query(t.Context(), "k")
		checkIs(t, err, client.ErrUnavailable)
		if errors.Is(err, context.Canceled) {
			t.Errorf("got %v, want an error that does not match context.Canceled", err)
		}
		fx.intercept("", nil)
	})
}

// This test inspects all goroutines, so it must not run in parallel.
func TestNothingRunsAfterCloseTimesOut(t *testing.T) {
	for range scaled(10, 1) {
		simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
			fx.allowLeftovers = true
			c := fx.client([]string{nodeA})
			for i := range 300 {
				fx.acquire(c, fmt.Sprint(i))
			}
			fx.blackhole(nodeA)
			ctx := fx.timeout(2 * time.Second)
			_ = c.Close(ctx)
			synctest.Wait() // let exiting goroutines finish
			stacks := make([]byte, 1<<20)
			stacks = stacks[:runtime.Stack(stacks, true)]
			if n := strings.Count(string(stacks), "client.(*Client).background"); n > 0 {
				t.Errorf("got %d stack frames of background tasks after Close, want 0", n)
			}
		})
	}
}
