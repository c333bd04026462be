package client_test

import (
	"cmp"
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/caddylock/caddylock/client"
)

const slowTrip = 300 * time.Millisecond

func delayReplies(fx *fixture, d time.Duration) {
	for _, l := range fx.openLinks(nodeA) {
		l.down.setDelay(d)
	}
}

// The confirmation and the first tick compete for the renewal.
func TestWaiterKeepsALeaseThatCoversTwoRoundTrips(t *testing.T) {
	t.Parallel()
	for _, usable := range []time.Duration{610, 650, 750, 890, 910, 1200} {
		usable *= time.Millisecond
		for _, margin := range []time.Duration{0, 100 * time.Millisecond, 200 * time.Millisecond} {
			t.Run(fmt.Sprint(usable, "+", margin), func(t *testing.T) {
				withClient(t, func(t *testing.T, fx *fixture, c *client.Client) {
					delayReplies(fx, slowTrip)
					rival := fx.acquire(fx.client([]string{nodeA}), "k")
					time.AfterFunc(2*time.Second, func() { _ = rival.Release(context.Background()) })
					err := c.Do(fx.timeout(time.Minute), "k", func(ctx context.Context) error {
						time.Sleep(5 * time.Second)
						return client.Check(ctx)
					}, client.WithLease(usable+margin), client.WithMargin(margin))
					checkEqual(t, "error", err, nil)
				})
			})
		}
	}
}

// Nothing reads the lock's clock here, so only its timer can end it.
func TestHolderWhoseRenewalHangsIsToldOnTime(t *testing.T) {
	t.Parallel()
	const lease, margin = 4 * time.Second, time.Second
	renewFor := func(d time.Duration) func(*client.Lock) {
		return func(l *client.Lock) { _ = l.Renew(l.Context(), d) }
	}
	for name, test := range map[string]struct {
		option    client.LockOption
		meanwhile func(*client.Lock)
		at, want  time.Duration
	}{
		"alone":                       {},
		"with WithAtLeast":            {option: client.WithAtLeast(2 * time.Second)},
		"with WithAtMost":             {option: client.WithAtMost(time.Minute)},
		"behind a longer Renew":       {meanwhile: renewFor(time.Hour), at: 100 * time.Millisecond},
		"in front of a longer Renew":  {meanwhile: renewFor(time.Hour), at: time.Second},
		"behind a shorter Renew":      {meanwhile: renewFor(2 * time.Second), at: 100 * time.Millisecond, want: 1600 * time.Millisecond},
		"in front of a shorter Renew": {meanwhile: renewFor(2 * time.Second), at: time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			withClient(t, func(t *testing.T, fx *fixture, c *client.Client) {
				options := []client.LockOption{client.WithLease(lease), client.WithMargin(margin)}
				if test.option != nil {
					options = append(options, test.option)
				}
				began := time.Now()
				lock := fx.acquire(c, "k", options...)
				fx.blackhole(nodeA)
				if test.meanwhile != nil {
					time.AfterFunc(test.at, func() { test.meanwhile(lock) })
				}

				<-lock.Done()
				checkEqual(t, "time until the loss", time.Since(began), cmp.Or(test.want, lease-margin))
				checkIs(t, lock.Err(), client.ErrLeaseOver)
			})
		})
	}
}
