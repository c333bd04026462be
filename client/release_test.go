package client_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// Guards against the bug in https://github.com/blnkfinance/blnk/pull/355 and
// https://github.com/kalbasit/ncps/pull/913
func TestReleaseWithCancelledContextReachesServer(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA})
		lock := fx.acquire(c, "k")
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		checkIs(t, lock.Release(ctx), nil)
		fx.checkIdle("after the release")
	})
}

func TestReleaseWithCancelledContextIsRetried(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA})
		lock := fx.acquire(c, "k")
		fx.stop(nodeA)
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		start := time.Now()
		_ = lock.Release(ctx)
		if waited := time.Since(start); waited > 5*time.Second {
			t.Errorf("took %s, want at most 5s", waited)
		}
		time.Sleep(time.Second)
		fx.start(nodeA)
		time.Sleep(4 * time.Second)
		fx.checkIdle("after the server came back")
	})
}

func TestReleaseIsRetriedEvery200ms(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA})
		lock := fx.acquire(c, "k")
		fx.intercept("", sequence(wire.OpRelease, append(slices.Repeat([]response{notReady}, 15), served)...))
		fx.release(lock)
		sent := fx.requests(wire.OpRelease)
		if len(sent) != 16 {
			t.Fatalf("got %d attempts, want 16", len(sent))
		}
		for i := 4; i < len(sent); i++ {
			if pause := sent[i].at.Sub(sent[i-1].at); pause < 150*time.Millisecond || pause > 250*time.Millisecond {
				t.Errorf("attempt %d came after %s, want about 200ms", i, pause)
			}
		}
	})
}

func TestReleaseReturnsErrUnavailableAfter5Seconds(t *testing.T) {
	t.Parallel()
	for name, lose := range map[string]func(fx *fixture){
		"stopped": func(fx *fixture) { fx.stop(nodeA) },
		"not ready": func(fx *fixture) {
			fx.activateSilently("")
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
				c := fx.client([]string{nodeA})
				lock := fx.acquire(c, "k", client.WithLease(time.Minute))
				lose(fx)
				start := time.Now()
				err := lock.Release(t.Context())
				checkIs(t, err, client.ErrUnavailable)
				if waited := time.Since(start); waited < 5*time.Second || waited > 7*time.Second {
					t.Errorf("took %s, want 5s to 7s", waited)
				}
				<-lock.Done()
				time.Sleep(time.Minute)
				fx.checkIdle("after the lease")
			})
		})
	}
}

func TestReleaseSurvivesRestart(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA})
		lock := fx.acquire(c, "k")
		fx.stop(nodeA)
		time.AfterFunc(4*time.Second, func() { fx.start(nodeA) })
		fx.release(lock)
		fx.checkIdle("after the release")
	})
}

// Guards against the bug in https://github.com/go-redsync/redsync/pull/143
func TestNotHeldOnFirstAttemptIsReported(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		fx.history.allowForeignTokens = true
		c := fx.client([]string{nodeA})
		release, keep := c.Release(t.Context(), "k", 5), c.Renew(t.Context(), "k", 5, time.Second)
		for _, err := range []error{release, keep} {
			checkIs(t, err, client.ErrNotHeld)
			if errors.Is(err, client.ErrTaken) {
				t.Errorf("free key: got %v, want no ErrTaken", err)
			}
		}
		token := fx.hold("k", time.Minute)
		release, keep = c.Release(t.Context(), "k", 5), c.Renew(t.Context(), "k", 5, time.Second)
		for _, err := range []error{release, keep} {
			checkIs(t, err, client.ErrTaken, client.ErrNotHeld)
		}
		if err := c.Renew(t.Context(), "k", token, time.Hour); err != nil {
			t.Errorf("keeping by token: %v", err)
		}
		if err := c.Release(t.Context(), "k", token); err != nil {
			t.Errorf("releasing by token: %v", err)
		}
	})
}

// The server executed the first attempt, but its reply was lost.
// Guards against the bug in https://github.com/mike-marcacci/node-redlock/issues/313
func TestNotHeldOnRetryMeansReleased(t *testing.T) {
	t.Parallel()
	for _, taken := range []bool{false, true} {
		t.Run(fmt.Sprint("taken ", taken), func(t *testing.T) {
			simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
				c := fx.client([]string{nodeA})
				lock := fx.acquire(c, "k")
				first := once(wire.OpRelease, action{resetAfter: true})
				fx.intercept("", func(s *session, r *wire.Request) action {
					act := first(s, r)
					if taken && r.Op == wire.OpRelease && !act.resetAfter {
						fx.hold("k", time.Minute)
					}
					return act
				})
				fx.release(lock)
				checkEqual(t, "releases", len(fx.requests(wire.OpRelease)), 2)
				if taken {
					fx.free("k")
				}
			})
		})
	}
}

func TestSecondReleaseLeavesNextHolderAlone(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA})
		lock := fx.acquire(c, "k")
		fx.release(lock)
		again := fx.acquire(c, "k")
		_ = lock.Release(t.Context())
		_ = lock.Renew(t.Context(), time.Hour)
		if token, _ := fx.holder("k"); token != again.Token() || again.Err() != nil {
			t.Errorf("got holder %d and error %v, want %d and nil", token, again.Err(), again.Token())
		}
		fx.release(again)
	})
}

func TestConcurrentReleasesAreSafe(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA})
		lock := fx.acquire(c, "k")
		for range 20 {
			go func() { _ = lock.Release(t.Context()) }()
		}
		synctest.Wait()
		<-lock.Done()
		fx.checkIdle("after the releases")
	})
}

// The lock's timer may not have fired yet, and the first attempt is lost with its connection.
func TestReleaseAfterDeadlineReportsLoss(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		for range scaled(100, 20) {
			c := fx.client([]string{nodeA})
			lock := fx.acquire(c, "k", client.WithoutRenewal(), client.WithLease(time.Second))
			fx.intercept("", times(1, wire.OpRelease, action{resetBefore: true}))
			time.Sleep(time.Until(lock.Deadline()))
			fx.hold("k", time.Minute)
			checkIs(t, lock.Release(t.Context()), client.ErrLost)
			fx.intercept("", nil)
			fx.free("k")
			if err := c.Close(t.Context()); err != nil {
				t.Errorf("closing: %v", err)
			}
		}
	})
}

// Otherwise the next waiter would have to wait for the whole lease.
func TestReleaseIsRetriedUntilLeaseExpires(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA})
		lock := fx.acquire(c, "k", client.WithLease(time.Hour))
		fx.stop(nodeA)
		start := time.Now()
		checkIs(t, lock.Release(t.Context()), client.ErrUnavailable)
		if waited := time.Since(start); waited > 10*time.Second {
			t.Errorf("took %s, want at most 10s", waited)
		}
		time.Sleep(time.Duration(scaled(10, 1)) * time.Minute)
		fx.start(nodeA)
		time.Sleep(5 * time.Second)
		fx.checkIdle("after the server came back")
	})
}

func TestReleaseThatOutlastsLeaseFailsOnce(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA})
		lock := fx.acquire(c, "k", client.WithLease(5*time.Second))
		fx.stop(nodeA)
		checkIs(t, lock.Release(t.Context()), client.ErrUnavailable)
		time.Sleep(time.Second)
		checkEqual(t, "calls without a server", c.Stats().Unavailable, 1)
	})
}

func TestNotHeldMeansReleasedOnlyAfterUnansweredAttempt(t *testing.T) {
	t.Parallel()
	moved := redirecting(nodeA)
	for name, test := range map[string]struct {
		responses []response
		want      error
	}{
		"redirected":           {[]response{moved, served}, client.ErrNotHeld},
		"redirected twice":     {[]response{moved, moved, served}, client.ErrNotHeld},
		"not ready":            {[]response{notReady, served}, client.ErrNotHeld},
		"no reply":             {[]response{replyLost, served}, nil},
		"no reply, redirected": {[]response{replyLost, moved, served}, nil},
		"redirected, reset":    {[]response{moved, resetAfter, served}, nil},
		"reset, not ready":     {[]response{resetAfter, notReady, served}, nil},
		"reset, denied":        {[]response{resetAfter, denied}, client.ErrRefused},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
				c := fx.client([]string{nodeA})
				lock := fx.acquire(c, "k")
				fx.free("k")
				fx.intercept("", sequence(wire.OpRelease, test.responses...))
				err := lock.Release(t.Context())
				checkIs(t, err, test.want)
				checkEqual(t, "reported as lost", errors.Is(err, client.ErrLost), test.want == client.ErrNotHeld)
				checkEqual(t, "counted as lost", c.Stats().Lost == 1, test.want == client.ErrNotHeld)
				checkEqual(t, "counted as released", c.Stats().Released == 1, test.want == nil)

				fx.hold("k", time.Minute)
				fx.intercept("", sequence(wire.OpRelease, test.responses...))
				checkIs(t, c.Release(t.Context(), "k", lock.Token()), test.want)
				fx.free("k")
			})
		})
	}
}

// An unanswered renewal may have extended the lease at the server.
func TestLocallyExpiredLockIsReleasedOnce(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		lock := fx.acquire(fx.client([]string{nodeA}), "k")
		fx.intercept("", sequence(wire.OpKeep, replyLost))
		awaitEnd(t, lock)
		token, _ := fx.holder("k")
		checkEqual(t, "holder at the server", token, lock.Token())
		for range 2 {
			checkIs(t, lock.Release(t.Context()), client.ErrLeaseOver)
			fx.checkIdle("after the release")
		}
		checkEqual(t, "releases", len(fx.requests(wire.OpRelease)), 1)
	})
}

// The usual cause of a loss is an absent server, so waiting for one would only delay the caller.
func TestLostLockDoesNotWaitForAbsentServer(t *testing.T) {
	t.Parallel()
	for name, lose := range map[string]func(*testing.T, *fixture, *client.Client) (time.Time, error){
		"Release": func(t *testing.T, fx *fixture, c *client.Client) (time.Time, error) {
			lock := fx.acquire(c, "k")
			fx.stop(nodeA)
			awaitEnd(t, lock)
			return time.Now(), lock.Release(t.Context())
		},
		"DoAll": func(t *testing.T, fx *fixture, c *client.Client) (lostAt time.Time, err error) {
			err = c.DoAll(t.Context(), []string{"a", "b"}, func(ctx context.Context) error {
				fx.stop(nodeA)
				<-ctx.Done()
				lostAt = time.Now()
				return nil
			})
			return lostAt, err
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
				c := fx.client([]string{nodeA})
				lostAt, err := lose(t, fx, c)
				checkIs(t, err, client.ErrLeaseOver)
				checkIs(t, c.Close(t.Context()), nil)
				checkEqual(t, "time from the loss to the end of Close", time.Since(lostAt), time.Second)
				fx.start(nodeA)
				time.Sleep(time.Minute)
			})
		})
	}
}

func TestSecondReleaseDoesNothing(t *testing.T) {
	withClient(t, func(t *testing.T, fx *fixture, c *client.Client) {
		lock := fx.acquire(c, "k")
		fx.release(lock)
		lock.Detach()
		fx.release(lock)
		checkEqual(t, "releases", len(fx.requests(wire.OpRelease)), 1)
	})
}

func TestReleaseOfAnOwnLockByItsTokenGoesOnInTheBackground(t *testing.T) {
	withClient(t, func(t *testing.T, fx *fixture, c *client.Client) {
		lock := fx.acquire(c, "k", client.WithLease(10*time.Minute))
		fx.intercept("", sequence(wire.OpRelease, notReady))
		checkIs(t, c.Release(t.Context(), "k", lock.Token()), client.ErrUnavailable)

		time.Sleep(time.Minute)
		fx.intercept("", nil)
		time.Sleep(time.Second)
		fx.checkIdle("after the outage")
	})
}
