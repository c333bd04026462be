package client_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/lockcore/wire"
)

func timedOut(r *wire.Request) action { return action{reply: fmt.Sprintf("T#%d %s", r.Tag, r.Key)} }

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

func TestAcquireContinuesAfterExpiredGrant(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA})
		time.Sleep(time.Second)
		fx.hold("k", 3*time.Second)
		fx.intercept("", sequence(wire.OpKeep, refusing(wire.CodeNotHeld), served))
		fx.acquire(c, "k", client.WithLease(2*time.Second), client.WithWait(10*time.Second))
		checkEqual(t, "second wait", fx.requests(wire.OpAcquire)[1].Wait, 7*time.Second)
	})
}

func TestServerThatResetsEveryAcquireIsUnavailable(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA})
		fx.intercept("", sequence(wire.OpAcquire, withAction(action{resetBefore: true})))
		ctx := fx.timeout(6 * time.Second)
		_, err := c.Acquire(ctx, "k")
		checkIs(t, err, client.ErrUnavailable)
		checkEqual(t, "ended by the context", errors.Is(err, context.DeadlineExceeded), false)
	})
}

// The lease began between the last answered request and the grant.
func TestGrantAfterSilenceIsRenewedOrConfirmed(t *testing.T) {
	t.Parallel()
	const ms = time.Millisecond
	for _, test := range []struct {
		held, returns time.Duration
		keeps         int
	}{
		{400 * ms, 400 * ms, 0},
		{401 * ms, 401 * ms, 1},
		{2000 * ms, 2000 * ms, 1},
		{2001 * ms, 2101 * ms, 1},
		{4300 * ms, 4300 * ms, 0}, // after the first ping
		{9300 * ms, 9300 * ms, 0}, // after the second
	} {
		t.Run(test.held.String(), func(t *testing.T) {
			simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
				c := fx.client([]string{nodeA})
				time.Sleep(time.Second)
				start := time.Now()
				fx.hold("k", test.held)
				fx.intercept("", sequence(wire.OpKeep, withAction(action{delay: 100 * ms})))
				fx.acquire(c, "k", client.WithLease(4*time.Second), client.WithoutRenewal())
				checkEqual(t, "duration of the acquire", time.Since(start), test.returns)
				time.Sleep(time.Second)
				checkEqual(t, "renewals", len(fx.requests(wire.OpKeep)), test.keeps)
			})
		})
	}
}

func TestUnlimitedWaitIsResentUnlimited(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		fx.hold("k", 2*time.Second)
		time.AfterFunc(time.Second, func() { fx.reset(nodeA) })
		fx.acquire(fx.client([]string{nodeA}), "k")
		checkEqual(t, "second wait", fx.requests(wire.OpAcquire)[1].Wait, wire.Forever)
	})
}
