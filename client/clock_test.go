package client_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// onEverySystem runs a test with and without a clock that reports suspensions.
func onEverySystem(t *testing.T, script func(t *testing.T, fx *fixture, c *client.Client, bootClock bool)) {
	t.Parallel()
	for _, bootClock := range []bool{true, false} {
		t.Run(fmt.Sprint("boot clock ", bootClock), func(t *testing.T) {
			withClient(t, func(t *testing.T, fx *fixture, c *client.Client) {
				fx.allowLeftovers = true // The server's clock does not jump.
				c.SetBootClock(bootClock)
				script(t, fx, c, bootClock)
			})
		})
	}
}

func TestFirstLookAfterSuspensionShowsLoss(t *testing.T) {
	onEverySystem(t, func(t *testing.T, fx *fixture, c *client.Client, _ bool) {
		for name, look := range map[string]func(*client.Lock) bool{
			"held":     (*client.Lock).Held,
			"check":    func(l *client.Lock) bool { return l.Check() == nil },
			"left":     func(l *client.Lock) bool { return l.LeaseLeft() != 0 },
			"deadline": func(l *client.Lock) bool { return l.Deadline().After(time.Now()) },
			"release":  func(l *client.Lock) bool { return l.Release(t.Context()) == nil },
		} {
			lock := fx.acquire(c, name)
			c.Suspend(32 * time.Second)
			checkEqual(t, name, look(lock), false)
			checkIs(t, lock.Err(), client.ErrLeaseOver)
		}
		err := c.Do(t.Context(), "do", func(context.Context) error {
			c.Suspend(32 * time.Second)
			return nil
		})
		checkIs(t, err, client.ErrLeaseOver)
	})
}

func TestHolderIsToldSoonAfterSuspensionWithoutNetwork(t *testing.T) {
	onEverySystem(t, func(t *testing.T, fx *fixture, c *client.Client, _ bool) {
		lock := fx.acquire(c, "k")
		time.Sleep(time.Second)
		fx.stop(nodeA)
		c.Suspend(32 * time.Second)
		woke := time.Now()
		if late := awaitEnd(t, lock).Sub(woke); late > time.Second {
			t.Errorf("told after %s, want at most 1s", late)
		}
	})
}

func TestSuspensionCountsTowardsAtMostAndAtLeast(t *testing.T) {
	onEverySystem(t, func(t *testing.T, fx *fixture, c *client.Client, _ bool) {
		long := client.WithLease(time.Hour)
		overdue := fx.acquire(c, "overdue", long, client.WithAtMost(time.Minute))
		later := fx.acquire(c, "later", long, client.WithAtMost(3*time.Minute))
		done := fx.acquire(c, "done", long, client.WithAtLeast(time.Minute))
		c.Suspend(2 * time.Minute)
		woke := time.Now()
		checkIs(t, overdue.Err(), client.ErrHeldTooLong)
		fx.release(done)
		fx.checkHeld(false, "overdue", "done")
		checkEqual(t, "time to the end", awaitEnd(t, later).Sub(woke), time.Minute)
	})
}

func TestSuspensionBeforeAcquireCostsNothing(t *testing.T) {
	onEverySystem(t, func(t *testing.T, fx *fixture, c *client.Client, _ bool) {
		c.Suspend(time.Hour)
		fx.timeQuery(c)
		time.Sleep(time.Millisecond)
		lock, err := c.Acquire(fx.timeout(time.Second), "k")
		checkIs(t, err, nil)
		time.Sleep(time.Second)
		checkEqual(t, "lease left", lock.LeaseLeft(), 29*time.Second)
		checkEqual(t, "time to the deadline", time.Until(lock.Deadline()), 29*time.Second)
		checkEqual(t, "renewals", len(fx.requests(wire.OpKeep)), 0)
	})
}

func TestStepOfWallClockNeverLengthensLease(t *testing.T) {
	onEverySystem(t, func(t *testing.T, fx *fixture, c *client.Client, bootClock bool) {
		lock := fx.acquire(c, "k")
		c.StepWallClock(-time.Hour)
		checkEqual(t, "lease left after a step back", lock.LeaseLeft(), client.DefaultLease)
		c.StepWallClock(time.Minute)
		checkEqual(t, "held after a step forward", lock.Held(), bootClock)
	})
}

// A paused virtual machine shows only a jump of the wall clock.
func TestEachJumpOverOneSecondRenewsAllLocksOnce(t *testing.T) {
	onEverySystem(t, func(t *testing.T, fx *fixture, c *client.Client, _ bool) {
		fx.acquire(c, "renewed", client.WithLease(time.Hour))
		manual := fx.acquire(c, "manual", client.WithLease(time.Hour), client.WithoutRenewal())
		for jumps, d := range []time.Duration{time.Second, time.Minute, 2 * time.Second} {
			c.StepWallClock(d)
			time.Sleep(2 * time.Second)
			checkEqual(t, "renewals", len(fx.requests(wire.OpKeep)), 2*jumps)
		}
		fx.free("manual")
		c.StepWallClock(time.Minute)
		time.Sleep(time.Second)
		checkIs(t, manual.Err(), client.ErrNotHeld)
	})
}

func TestClientWithoutLocksDoesNotSweep(t *testing.T) {
	withClient(t, func(t *testing.T, fx *fixture, c *client.Client) {
		lock := fx.acquire(c, "k")
		time.Sleep(time.Second)
		fx.release(lock)
		time.Sleep(time.Second)
		synctest.Wait()
		checkEqual(t, "the sweep is set", c.SweepIsSet(), false)
	})
}
