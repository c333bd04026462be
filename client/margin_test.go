package client_test

import (
	"strconv"
	"testing"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/lockcore/wire"
)

func TestHolderIsToldItsMarginBeforeTheLeaseEnds(t *testing.T) {
	withClient(t, func(t *testing.T, fx *fixture, c *client.Client) {
		start := time.Now()
		lock := fx.acquire(c, "k", client.WithMargin(5*time.Second))
		fx.intercept("", sequence(wire.OpKeep, ignored))

		checkEqual(t, "told after", awaitEnd(t, lock).Sub(start), 25*time.Second)
		checkEqual(t, "deadline", lock.Deadline().Sub(start), 30*time.Second)
		checkIs(t, lock.Err(), client.ErrLeaseOver)

		fx.intercept("", nil)
		time.Sleep(4 * time.Second)
		token, _ := fx.holder("k")
		checkEqual(t, "holder during the margin", token, lock.Token())

		checkIs(t, lock.Release(t.Context()), client.ErrLost)
		fx.checkIdle("after the release")
	})
}

func TestLockWithMarginSurvivesAnOutageOfTwoThirdsOfItsLease(t *testing.T) {
	withClient(t, func(t *testing.T, fx *fixture, c *client.Client) {
		for before := 400 * time.Millisecond; before < 11*time.Second; before += time.Second {
			lock := fx.acquire(c, "k", client.WithMargin(client.DefaultLease/4))
			time.Sleep(before)

			fx.intercept("", sequence(wire.OpKeep, notReady))
			time.Sleep(19500 * time.Millisecond)
			fx.intercept("", nil)

			time.Sleep(client.DefaultLease)
			fx.release(lock)
		}
	})
}

func TestMarginIsCappedOnlyWhileTheLeaseIsTooShortForIt(t *testing.T) {
	withClient(t, func(t *testing.T, fx *fixture, c *client.Client) {
		for lease, want := range map[time.Duration]time.Duration{4 * time.Second: 3 * time.Second, 40 * time.Second: 35 * time.Second} {
			lock := fx.acquire(c, lease.String(), client.WithMargin(5*time.Second), client.WithoutRenewal())
			start := time.Now()

			mustRenew(t, lock, time.Second)
			mustRenew(t, lock, lease)
			checkEqual(t, "told after", awaitEnd(t, lock).Sub(start), want)
			checkIs(t, lock.Release(t.Context()), client.ErrLost)
		}
	})
}

func TestMarginOutsideAQuarterOfTheLeaseIsRejected(t *testing.T) {
	withClient(t, func(t *testing.T, _ *fixture, c *client.Client) {
		_, err := c.Acquire(t.Context(), "k", client.WithMargin(-time.Second))
		checkSays(t, err, "must not be negative")

		_, err = c.Acquire(t.Context(), "k", client.WithMargin(2*time.Second), client.WithLease(7*time.Second))
		checkSays(t, err, "the margin of 2s exceeds a quarter of the lease of 7s")
	})
}

func TestLocksAcquiredAtDifferentTimesAreRenewedTogetherAndNeverLate(t *testing.T) {
	withClient(t, func(t *testing.T, fx *fixture, c *client.Client) {
		const interval = client.DefaultLease / 3
		dueAt := make(map[*client.Lock]time.Time)
		for i := range 50 {
			lock := fx.acquire(c, strconv.Itoa(i))
			dueAt[lock] = time.Now().Add(interval)
			time.Sleep(time.Millisecond)
		}
		time.Sleep(interval)

		instants := make(map[int64]bool)
		for lock, due := range dueAt {
			renewed := lock.Deadline().Add(-client.DefaultLease)
			instants[renewed.UnixNano()] = true
			if early := due.Sub(renewed); early < 0 || early >= 10*time.Millisecond {
				t.Errorf("key %s was renewed %s early, want from 0 to 10ms", lock.Key(), early)
			}
		}
		if len(instants) > 6 {
			t.Errorf("got renewals at %d instants, want at most 6", len(instants))
		}
	})
}

func TestOnlyRunNoticesTheReleaseOfALongLeaseEarly(t *testing.T) {
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		fx.locked(func() { fx.history.allowForeignTokens = true })
		library, run := fx.client([]string{nodeA}), fx.client([]string{nodeA}, client.Supervising)
		for c, want := range map[*client.Client]time.Duration{library: 90 * time.Second, run: 2500 * time.Millisecond} {
			lock := fx.acquire(c, "k", client.WithLease(5*time.Minute), client.WithMargin(10*time.Second))
			start := time.Now()
			checkEqual(t, "release", library.Release(t.Context(), "k", lock.Token()), nil)
			<-lock.Done()
			checkEqual(t, "told after", time.Since(start).Round(100*time.Millisecond), want)
		}
	})
}

func TestRunSurvivesAnOutageOfNearlyAllOfALongLease(t *testing.T) {
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		lock := fx.acquire(fx.client([]string{nodeA}, client.Supervising), "k", client.WithLease(5*time.Minute), client.WithMargin(10*time.Second))
		time.Sleep(89 * time.Second)

		fx.intercept("", sequence(wire.OpKeep, notReady))
		time.Sleep(280 * time.Second)
		fx.intercept("", nil)

		time.Sleep(5 * time.Minute)
		fx.release(lock)
	})
}
