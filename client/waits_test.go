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

func timedOut(r *wire.Request) action { return action{say: fmt.Sprintf("T#%d %s", r.Tag, r.Key)} }

func TestAnAcquireSendsTheRestOfItsWaitOrContext(t *testing.T) {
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
			play(t, []string{nodeA}, func(t *testing.T, w *world) {
				w.trouble(func(*link) { time.Sleep(time.Second) })
				w.on("", inTurn(wire.OpAcquire, timedOut))
				_, err := w.client([]string{nodeA}).Acquire(w.within(3*time.Second), "k", test.wait)
				matches(t, err, test.want)
				equal(t, "wait sent", w.requests(wire.OpAcquire)[0].Wait, test.sent)
			})
		})
	}
}

func TestAnAcquireWhoseGrantWasOverGoesOnWithTheRestOfItsWait(t *testing.T) {
	t.Parallel()
	play(t, []string{nodeA}, func(t *testing.T, w *world) {
		c := w.client([]string{nodeA})
		time.Sleep(time.Second)
		w.hold("k", 3*time.Second)
		w.on("", inTurn(wire.OpKeep, refusing(wire.CodeNotHeld), served))
		w.acquire(c, "k", client.WithLease(2*time.Second), client.WithWait(10*time.Second))
		equal(t, "second wait", w.requests(wire.OpAcquire)[1].Wait, 7*time.Second)
	})
}

func TestAnAcquireGivesUpOnAServerThatBreaksEveryConnection(t *testing.T) {
	t.Parallel()
	play(t, []string{nodeA}, func(t *testing.T, w *world) {
		c := w.client([]string{nodeA})
		w.on("", inTurn(wire.OpAcquire, doing(action{cutBefore: true})))
		ctx := w.within(6 * time.Second)
		_, err := c.Acquire(ctx, "k")
		matches(t, err, client.ErrUnavailable)
		equal(t, "ended by the context", errors.Is(err, context.DeadlineExceeded), false)
	})
}

// The lease began between the last answered request and the grant.
func TestAGrantAfterSilenceIsRenewedOrConfirmed(t *testing.T) {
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
			play(t, []string{nodeA}, func(t *testing.T, w *world) {
				c := w.client([]string{nodeA})
				time.Sleep(time.Second)
				start := time.Now()
				w.hold("k", test.held)
				w.on("", inTurn(wire.OpKeep, doing(action{late: 100 * ms})))
				w.acquire(c, "k", client.WithLease(4*time.Second), client.WithoutRenewal())
				equal(t, "duration of the acquire", time.Since(start), test.returns)
				time.Sleep(time.Second)
				equal(t, "renewals", len(w.requests(wire.OpKeep)), test.keeps)
			})
		})
	}
}

func TestAWaitWithoutLimitIsRepeatedWithoutLimit(t *testing.T) {
	t.Parallel()
	play(t, []string{nodeA}, func(t *testing.T, w *world) {
		w.hold("k", 2*time.Second)
		time.AfterFunc(time.Second, func() { w.reset(nodeA) })
		w.acquire(w.client([]string{nodeA}), "k")
		equal(t, "second wait", w.requests(wire.OpAcquire)[1].Wait, wire.Forever)
	})
}
