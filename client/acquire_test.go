package client_test

import (
	"context"
	"errors"
	"math"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/lockcore/wire"
)

func TestLockHasTokenKeyAndDeadline(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA})
		before := time.Now()
		lock := fx.acquire(c, "orders/ 42 ", client.WithLease(20*time.Second))
		if token, _ := fx.holder("orders/ 42 "); lock.Token() != token || token == 0 {
			t.Errorf("got token %d, want %d", lock.Token(), token)
		}
		if lock.Key() != "orders/ 42 " || !lock.Deadline().Equal(before.Add(20*time.Second)) {
			t.Errorf("got key %q and a deadline after %s, want the requested key and 20s", lock.Key(), lock.Deadline().Sub(before))
		}
		if lock.Err() != nil || lock.Context().Err() != nil {
			t.Errorf("a held lock ended: %v, %v", lock.Err(), lock.Context().Err())
		}
		fx.release(lock)
		<-lock.Done()
		checkIs(t, lock.Err(), client.ErrReleased)
		checkIs(t, context.Cause(lock.Context()), client.ErrReleased)
		fx.checkIdle("after the release")
	})
}

func TestTokensGrow(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA})
		for last := uint64(0); last < 1<<60+10; {
			lock := fx.acquire(c, "k")
			if lock.Token() <= last {
				t.Fatalf("got token %d, want more than %d", lock.Token(), last)
			}
			last = lock.Token()
			fx.release(lock)
		}
	})
}

func TestTryAcquireDoesNotWait(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c, start := fx.client([]string{nodeA}), time.Now()
		fx.hold("k", time.Minute)
		_, err := c.TryAcquire(t.Context(), "k")
		checkIs(t, err, client.ErrTimeout)
		_, err = c.Acquire(t.Context(), "k", client.WithoutWait())
		checkIs(t, err, client.ErrTimeout)
		fx.free("k")
		lock, err := c.TryAcquire(t.Context(), "k")
		if err != nil || time.Since(start) != 0 {
			t.Fatalf("free key: got %v after %s, want an immediate grant", err, time.Since(start))
		}
		fx.release(lock)
		for _, a := range fx.requests(wire.OpAcquire) {
			if a.Wait != wire.Try {
				t.Errorf("got request %q, want a try", a.line)
			}
		}
	})
}

func TestAcquireHonorsItsWait(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c, start := fx.client([]string{nodeA}), time.Now()
		fx.hold("k", time.Hour)
		_, err := c.Acquire(t.Context(), "k", client.WithWait(7*time.Second))
		checkIs(t, err, client.ErrTimeout)
		checkEqual(t, "duration of the acquire", time.Since(start), 7*time.Second)
		fx.checkWaiters("k", 0)
		got := fx.acquireAsync(t.Context(), c, "k")
		time.Sleep(30 * time.Minute)
		checkPending(t, got)
		fx.free("k")
		fx.release(fx.awaitGrant(got))
	})
}

func TestDurationsRoundUp(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA})
		fx.hold("k", time.Minute)
		_, err := c.Acquire(t.Context(), "k", client.WithLease(1), client.WithWait(1))
		checkIs(t, err, client.ErrTimeout)
		_, err = c.Acquire(t.Context(), "k", client.WithLease(1500*time.Microsecond), client.WithWait(999*time.Microsecond))
		checkIs(t, err, client.ErrTimeout)
		lock := fx.acquire(c, "free", client.WithoutRenewal())
		if err := lock.Renew(t.Context(), 1); err != nil {
			t.Errorf("keeping a nanosecond: %v", err)
		}
		sent := fx.requests(wire.OpAcquire)
		if sent[0].Lease != time.Millisecond || sent[0].Wait != time.Millisecond {
			t.Errorf("got request %q, want a lease and a wait of 1ms", sent[0].line)
		}
		if sent[1].Lease != 2*time.Millisecond || sent[1].Wait != time.Millisecond {
			t.Errorf("got request %q, want a lease of 2ms and a wait of 1ms", sent[1].line)
		}
		if kept := fx.requests(wire.OpKeep); kept[0].Lease != time.Millisecond {
			t.Errorf("got request %q, want a lease of 1ms", kept[0].line)
		}
		fx.free("k")
	})
}

// Guards against the bug in https://github.com/py-sherlock/sherlock/pull/37
func TestNonPositiveDurationsAreRejected(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA})
		lock := fx.acquire(c, "held")
		for name, opt := range map[string]client.LockOption{
			"WithWait(0)": client.WithWait(0), "WithWait(-1)": client.WithWait(-1),
			"WithLease(0)": client.WithLease(0), "WithLease(-1)": client.WithLease(-1),
		} {
			if _, err := c.Acquire(t.Context(), "k", opt); err == nil {
				t.Errorf("%s was accepted, want an error", name)
			}
		}
		for _, lease := range []time.Duration{0, -1} {
			if c.Renew(t.Context(), "held", lock.Token(), lease) == nil || lock.Renew(t.Context(), lease) == nil {
				t.Errorf("a lease of %d was accepted, want an error", lease)
			}
		}
		fx.release(lock)
		checkEqual(t, "requests", len(fx.requests(wire.OpAcquire))+len(fx.requests(wire.OpKeep)), 1)
	})
}

func TestInvalidKeyIsNotSent(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA})
		for _, key := range []string{"", "a\nb", "a\rb", "a\x00b", "\n", strings.Repeat("k", wire.MaxKey+1)} {
			_, acquire := c.Acquire(t.Context(), key)
			_, query := c.Query(t.Context(), key)
			for _, err := range []error{
				acquire, query, c.Release(t.Context(), key, 5), c.Renew(t.Context(), key, 5, time.Second),
			} {
				if err == nil || errors.Is(err, client.ErrUnavailable) {
					t.Errorf("key %.20q: got %v, want a refusal", key, err)
				}
			}
		}
		fx.release(fx.acquire(c, strings.Repeat("\xff ", wire.MaxKey/2)))
		checkEqual(t, "acquires", len(fx.requests(wire.OpAcquire)), 1)
	})
}

func TestQueryReturnsHolderAndWaiters(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA})
		token := fx.hold("k", time.Minute)
		ctx, cancel := context.WithCancel(t.Context())
		got := fx.acquireAsync(ctx, c, "k")
		status, err := c.Query(t.Context(), "k")
		want := client.Status{Key: "k", Token: token, Left: time.Minute, Waiters: 1}
		if err != nil || status != want {
			t.Errorf("got %+v, %v, want %+v", status, err, want)
		}
		cancel()
		await(t, got)
		fx.free("k")
		if status, err := c.Query(t.Context(), "k"); err != nil || status != (client.Status{Key: "k"}) {
			t.Errorf("free key: got %+v, %v, want only the key", status, err)
		}
	})
}

func TestNotReadyIsRetried(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA, nodeB}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA, nodeB})
		fx.activateSilently("")
		got := fx.acquireAsync(t.Context(), c, "k")
		time.Sleep(2 * time.Second)
		checkPending(t, got)
		fx.activateSilently(nodeB)
		fx.release(fx.awaitGrant(got))
		if sent := len(fx.requests(wire.OpAcquire)); sent > 100 {
			t.Errorf("got %d acquires, want at most 100", sent)
		}
	})
}

func TestGrantRacingTimeoutLeavesNothing(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA})
		for i := range 50 {
			fx.hold("k", time.Second)
			lock, err := c.Acquire(t.Context(), "k", client.WithWait(time.Second))
			switch {
			case err == nil:
				fx.release(lock)
			case !errors.Is(err, client.ErrTimeout):
				t.Fatalf("%d: %v", i, err)
			}
			synctest.Wait()
			fx.checkIdle("after the acquire")
		}
	})
}

func TestHugeDurationsDoNotOverflow(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		fx.locked(func() { fx.table.maxLease = math.MaxInt64 })
		c := fx.client([]string{nodeA})
		for _, lease := range []time.Duration{math.MaxInt64, math.MaxInt64 - 1, wire.MaxWait + 1, 200 * 365 * 24 * time.Hour} {
			lock, err := c.Acquire(t.Context(), "k", client.WithLease(lease), client.WithWait(lease))
			if err != nil {
				continue // a refusal is acceptable
			}
			if lock.Deadline().Before(time.Now().Add(365 * 24 * time.Hour)) {
				t.Errorf("a lease of %s ends in %s, want at least a year", lease, time.Until(lock.Deadline()))
			}
			if err := lock.Renew(t.Context(), lease); err != nil {
				t.Errorf("keeping for %s: %v", lease, err)
			}
			fx.release(lock)
		}
		for _, a := range fx.requests(wire.OpAcquire) {
			if a.Wait == wire.Forever || a.Lease < 365*24*time.Hour {
				t.Errorf("got request %q, want a finite wait and a lease of at least a year", a.line)
			}
		}
	})
}

func TestAcquireSendsRemainingWaitOrDeadline(t *testing.T) {
	t.Parallel()
	const ms = time.Millisecond
	for name, test := range map[string]struct {
		wait client.LockOption
		sent time.Duration
		want error
	}{
		"the wait ends first":    {client.WithWait(2000 * ms), 1000 * ms, client.ErrTimeout},
		"both end together":      {client.WithWait(2950 * ms), 1950 * ms, client.ErrTimeout},
		"the context ends first": {client.WithWaitForever(), 1950 * ms, context.DeadlineExceeded},
		"no wait":                {client.WithoutWait(), wire.Try, client.ErrTimeout},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
				fx.onConnect(func(*fakeLink) { time.Sleep(time.Second) })
				fx.intercept("", sequence(wire.OpAcquire, timedOut))
				_, err := fx.client([]string{nodeA}).Acquire(fx.timeout(3*time.Second), "k", test.wait)
				checkIs(t, err, test.want)
				checkEqual(t, "wait sent", fx.requests(wire.OpAcquire)[0].Wait, test.sent)
			})
		})
	}
}
