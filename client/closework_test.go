package client_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// work is a function under a lock.
type work = func(context.Context) error

// runAsync starts Do, or DoAll for several keys, and returns once it has blocked.
func runAsync(ctx context.Context, c *client.Client, keys []string, fn work, opts ...client.LockOption) <-chan error {
	ended := make(chan error, 1)
	go func() {
		if len(keys) == 1 {
			ended <- c.Do(ctx, keys[0], fn, opts...)
		} else {
			ended <- c.DoAll(ctx, keys, fn, opts...)
		}
	}()
	synctest.Wait()
	return ended
}

// stopsAfter returns work that needs d to stop, and then reports success.
func stopsAfter(d time.Duration) work {
	return func(ctx context.Context) error {
		<-ctx.Done()
		time.Sleep(d)
		return nil
	}
}

func (fx *fixture) checkHeld(want bool, keys ...string) {
	fx.t.Helper()
	synctest.Wait()
	for _, key := range keys {
		token, _ := fx.holder(key)
		checkEqual(fx.t, key+" is held", token != 0, want)
	}
}

func TestCloseRenewsLockUntilWorkHasStopped(t *testing.T) {
	t.Parallel()
	for _, keys := range [][]string{{"a"}, {"a", "b"}} {
		simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
			c, start := fx.client([]string{nodeA}), time.Now()
			fx.acquire(c, "plain")
			ended := runAsync(t.Context(), c, keys, stopsAfter(4*time.Second), client.WithLease(2*time.Second))
			time.AfterFunc(time.Second, func() { fx.reset(nodeA) })
			closed := make(chan error)
			go func() { closed <- c.Close(t.Context()) }()
			fx.checkHeld(false, "plain")
			time.Sleep(4*time.Second - time.Millisecond)
			fx.checkHeld(true, keys...)
			checkIs(t, <-closed, nil)
			checkEqual(t, "duration of Close", time.Since(start), 4*time.Second)
			fx.checkIdle("after Close")
			checkIs(t, <-ended, client.ErrClosed)
		})
	}
}

func TestCloseLeavesLockOfSlowWorkToItsLease(t *testing.T) {
	withClient(t, func(t *testing.T, fx *fixture, c *client.Client) {
		slow := runAsync(t.Context(), c, []string{"b", "a"}, stopsAfter(10*time.Second))
		quick := runAsync(t.Context(), c, []string{"quick"}, stopsAfter(0))
		start := time.Now()
		checkSays(t, c.Close(t.Context()), `["a" "b"]`)
		checkEqual(t, "duration of Close", time.Since(start), 5*time.Second)
		checkIs(t, <-quick, client.ErrClosed)
		checkIs(t, <-slow, client.ErrClosed)
		fx.checkHeld(true, "a", "b")
		checkEqual(t, "releases", len(fx.requests(wire.OpRelease)), 1)
		time.Sleep(client.DefaultLease)
	})
}

// A signal ends the context of both the work and Close.
func TestCloseAfterSignalKeepsLockOfRunningWork(t *testing.T) {
	withClient(t, func(t *testing.T, fx *fixture, c *client.Client) {
		ctx, cancel := context.WithCancel(t.Context())
		quick := runAsync(ctx, c, []string{"quick"}, stopsAfter(time.Second/2))
		slow := runAsync(ctx, c, []string{"slow"}, stopsAfter(2*time.Second))
		cancel()
		checkSays(t, c.Close(ctx), `["slow"]`)
		fx.checkHeld(false, "quick")
		fx.checkHeld(true, "slow")
		checkIs(t, <-quick, client.ErrClosed)
		checkIs(t, <-slow, client.ErrClosed)
		time.Sleep(client.DefaultLease)
	})
}

func TestCloseInsideWorkWaitsOnlyForOtherWork(t *testing.T) {
	withClient(t, func(t *testing.T, fx *fixture, c *client.Client) {
		other, start := runAsync(t.Context(), c, []string{"other"}, stopsAfter(2*time.Second)), time.Now()
		err := c.DoAll(t.Context(), []string{"a", "b"}, func(ctx context.Context) error {
			return c.Do(ctx, "inner", func(ctx context.Context) error {
				checkSays(t, c.Close(ctx), `["a" "b" "inner"]`)
				return nil
			})
		})
		checkIs(t, err, client.ErrClosed)
		checkIs(t, <-other, client.ErrClosed)
		checkEqual(t, "duration", time.Since(start), 2*time.Second)
		fx.checkHeld(true, "a", "b", "inner")
		fx.checkHeld(false, "other")
		time.Sleep(client.DefaultLease)
	})
}

func TestAtMostAppliesWhileCloseWaits(t *testing.T) {
	withClient(t, func(t *testing.T, fx *fixture, c *client.Client) {
		ended := runAsync(t.Context(), c, []string{"k"}, stopsAfter(time.Minute), client.WithAtMost(time.Second))
		checkIs(t, c.Close(t.Context()), nil)
		fx.checkIdle("after Close")
		checkIs(t, <-ended, client.ErrHeldTooLong)
	})
}

func TestWorkThatRacesCloseNeverRunsWithoutItsKey(t *testing.T) {
	t.Parallel()
	for range scaled(20, 2) {
		simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
			c, ended := fx.client([]string{nodeA}), make(chan error)
			var started atomic.Int64
			for _, key := range "abcdefghij" {
				go func() {
					ended <- c.Do(t.Context(), string(key), func(ctx context.Context) error {
						if started.Add(1) == 1 {
							go func() { checkIs(t, c.Close(t.Context()), nil) }()
						}
						time.Sleep(time.Second)
						token, _ := fx.holder(string(key))
						checkEqual(t, "holder", token, client.TokenFrom(ctx))
						return nil
					})
				}()
			}
			for range 10 {
				checkIs(t, <-ended, client.ErrClosed)
			}
		})
	}
}
