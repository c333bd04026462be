package client_test

import (
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// The first attempt was granted, but its reply was lost. The refusal concerns only the second.
func TestRefusedResendCancelsFirstAttempt(t *testing.T) {
	t.Parallel()
	for _, code := range []wire.Code{wire.CodeBadLease, wire.CodeDenied, wire.CodeTooManyKeys} {
		t.Run(string(code), func(t *testing.T) {
			simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
				c := fx.client([]string{nodeA})
				fx.intercept("", sequence(wire.OpAcquire, resetAfter, refusing(code)))
				_, err := c.Acquire(t.Context(), "k")
				checkIs(t, err, client.ErrRefused, code)
				fx.checkIdle("after the refused acquire")
				fx.intercept("", nil)
			})
		})
	}
}

// Either Close or the holder ends each lock, and must then also release it.
func TestReleaseRacingCloseReachesServer(t *testing.T) {
	t.Parallel()
	for range scaled(20, 1) {
		simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
			c := fx.client([]string{nodeA})
			var locks []*client.Lock
			for i := range 300 {
				locks = append(locks, fx.acquire(c, fmt.Sprint(i), client.WithLease(time.Hour)))
			}
			fx.stop(nodeA)
			time.AfterFunc(time.Second, func() { fx.start(nodeA) })
			var workers sync.WaitGroup
			for i := range 4 {
				workers.Go(func() {
					_, err := c.Acquire(t.Context(), "one more")
					checkIs(t, err, client.ErrClosed)
					for j := i; j < len(locks); j += 4 {
						_ = locks[j].Release(t.Context())
					}
				})
			}
			synctest.Wait()
			if err := c.Close(t.Context()); err != nil {
				t.Errorf("closing: %v", err)
			}
			workers.Wait()
			fx.checkIdle("after Close")
		})
	}
}

// A reply that the node decided while it was active does not show that it is active again.
func TestLateReplyOfOldActiveDoesNotPreventReplay(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA, nodeB}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA, nodeB})
		lock := fx.acquire(c, "k", client.WithLease(10*time.Minute))
		fx.intercept(nodeA, func(_ *session, r *wire.Request) action {
			switch r.Op {
			case wire.OpRelease:
				return action{reply: fmt.Sprintf("R#%d %d k", r.Tag, r.Token)}
			case wire.OpQuery:
				return action{delay: 100 * time.Millisecond}
			}
			return action{}
		})
		fx.release(lock)
		queried := make(chan error, 1)
		go func() {
			_, err := c.Query(t.Context(), "other")
			queried <- err
		}()
		synctest.Wait()
		fx.activateSilently(nodeB)
		fx.broadcast(nodeA, fmt.Sprintf("M %s %d", nodeB, fx.generation))
		time.Sleep(200 * time.Millisecond)
		if err := <-queried; err != nil {
			t.Errorf("query: %v", err)
		}
		fx.broadcast(nodeB, fmt.Sprintf("M %s %d", nodeB, fx.generation))
		time.Sleep(4 * time.Second)
		fx.checkIdle("after the failover")
	})
}

func TestOlderActiveIsUsedAlthoughStandbyIsConnected(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA, nodeB, nodeC}, func(t *testing.T, fx *fixture) {
		fx.splitOff(nodeB, fx.generation+10)
		c := fx.client([]string{nodeA, nodeB, nodeC})
		fx.release(fx.acquire(c, "k"))
		fx.stop(nodeB)
		retryUntilGranted(t, fx, c)
	})
}

// retryUntilGranted retries an acquire for longer than any failover should take.
func retryUntilGranted(t *testing.T, fx *fixture, c *client.Client) {
	t.Helper()
	for start := time.Now(); time.Since(start) < 2*time.Minute; time.Sleep(time.Second) {
		if lock, err := c.TryAcquire(t.Context(), "k"); err == nil {
			fx.release(lock)
			return
		}
	}
	t.Error("nothing was granted in 2 minutes, though one node is active")
}

// The reported node is reachable, but is a standby.
func TestFalseReportOfNewerGenerationExpires(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA, nodeB, nodeC}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA, nodeB, nodeC})
		fx.broadcast(nodeC, fmt.Sprintf("M %s %d", nodeB, fx.generation+10))
		synctest.Wait()
		retryUntilGranted(t, fx, c)
	})
}

// Nodes behind one name redirect to that name and leave the old connection open.
func TestConnectionReplacedByRedirectIsClosed(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA})
		for range 20 {
			fx.intercept(nodeA, sequence(wire.OpQuery, redirecting(nodeA), served))
			if _, err := c.Query(t.Context(), "k"); err != nil {
				t.Errorf("query: %v", err)
			}
		}
		time.Sleep(time.Minute)
		if n := len(fx.openLinks(nodeA)); n > 2 {
			t.Errorf("got %d connections are open, want 2", n)
		}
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
