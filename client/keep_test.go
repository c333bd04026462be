package client_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/lockcore/wire"
)

func TestFailedKeepLeavesEarliestPossibleDeadline(t *testing.T) {
	t.Parallel()
	const short, before, long = 10 * time.Second, time.Minute, time.Hour
	for name, test := range map[string]struct {
		lease, want time.Duration
		responses   []response
	}{
		"shorter, no reply":             {short, short, []response{replyLost}},
		"shorter, connections break":    {short, short, []response{resetAfter}},
		"shorter, no reply, not ready":  {short, short, []response{replyLost, notReady}},
		"shorter, not ready, no reply":  {short, short, []response{notReady, replyLost}},
		"shorter, no reply, redirected": {short, short, []response{replyLost, redirecting(nodeA)}},
		"shorter, no reply, denied":     {short, short, []response{replyLost, denied}},
		"shorter, not ready":            {short, before, []response{notReady}},
		"very short, not ready":         {time.Second, before, []response{notReady}},
		"shorter, redirected":           {short, before, []response{redirecting(nodeA), notReady}},
		"shorter, denied":               {short, before, []response{denied}},
		"longer, no reply":              {long, before, []response{ignored}},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
				c := fx.client([]string{nodeA})
				time.Sleep(time.Second)
				lock, start := fx.acquire(c, "k", client.WithLease(before), client.WithoutRenewal()), time.Now()
				fx.intercept("", sequence(wire.OpKeep, test.responses...))
				if lock.Renew(fx.timeout(2*time.Second), test.lease) == nil {
					t.Fatal("Keep succeeded, want an error")
				}
				fx.intercept("", nil)
				checkEqual(t, "deadline", lock.Deadline().Sub(start), test.want)
				checkEqual(t, "end of the lock", awaitEnd(t, lock).Sub(start), test.want)
				checkIs(t, lock.Release(t.Context()), client.ErrLeaseOver)
			})
		})
	}
}

func TestLockExpiresWhileShorterKeepIsPending(t *testing.T) {
	t.Parallel()
	// The last age makes a renewal fall due and queue behind the Keep.
	for _, age := range []time.Duration{0, time.Second, 19500 * time.Millisecond} {
		simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
			lock := fx.acquire(fx.client([]string{nodeA}), "k", client.WithLease(time.Minute))
			time.Sleep(age)
			fx.intercept("", sequence(wire.OpKeep, replyLost, ignored))
			start, kept := time.Now(), make(chan error)
			go func() { kept <- lock.Renew(t.Context(), 2*time.Second) }()
			checkEqual(t, "end of the lock", awaitEnd(t, lock).Sub(start), 2*time.Second)
			checkIs(t, <-kept, client.ErrUnavailable)
		})
	}
}

func TestUnsentShorterKeepChangesNothing(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		lock := fx.acquire(fx.client([]string{nodeA}), "k", client.WithLease(time.Hour))
		deadline := lock.Deadline()
		fx.stop(nodeA)
		synctest.Wait()
		checkIs(t, lock.Renew(t.Context(), time.Second), client.ErrUnavailable)
		fx.start(nodeA)
		time.Sleep(5 * time.Second)
		checkEqual(t, "change of the deadline", lock.Deadline().Sub(deadline), 0)
		fx.release(lock)
	})
}

// checkEarlierKeepsGivenUp fails the test if a server could still execute an earlier renewal after
// the last one.
func (fx *fixture) checkEarlierKeepsGivenUp() {
	fx.t.Helper()
	keeps := fx.requests(wire.OpKeep)
	last := keeps[len(keeps)-1].session
	fx.locked(func() {
		for _, k := range keeps {
			if k.session != last && !last.gaveUp[k.session.number] {
				fx.t.Errorf("connection %d was not given up, and %q is unanswered there", k.session.number, k.line)
			}
		}
	})
}

func TestLongerKeepGivesUpAllUnansweredConnections(t *testing.T) {
	t.Parallel()
	for _, minutes := range [][]time.Duration{{1}, {5, 1}, {1, 5}, {1, 1, 1}} {
		simulate(t, []string{nodeA, nodeB}, func(t *testing.T, fx *fixture) {
			lock := fx.acquire(fx.client([]string{nodeA, nodeB}), "k", client.WithLease(time.Hour), client.WithoutRenewal())
			fx.intercept("", sequence(wire.OpKeep, ignored))
			for _, n := range minutes {
				checkIs(t, lock.Renew(fx.timeout(time.Second/2), n*time.Minute), context.DeadlineExceeded)
				fx.requestReplacements(nodeA)
			}
			fx.intercept("", nil)
			mustRenew(t, lock, time.Minute)
			if !slices.Contains(minutes[1:], 5) {
				checkEqual(t, "connections given up for an equal lease", len(fx.requests(wire.OpGiveUp)), 0)
			}
			mustRenew(t, lock, 2*time.Minute)
			fx.checkEarlierKeepsGivenUp()

			before := len(fx.requests(wire.OpGiveUp))
			time.Sleep(time.Second)
			fx.requestReplacements(nodeA)
			mustRenew(t, lock, 3*time.Minute)
			checkEqual(t, "connections given up again", len(fx.requests(wire.OpGiveUp))-before, 0)
		})
	}
}

// The client waits for at most eight late attempts, but must remember the connections of all.
func TestLongerKeepGivesUpConnectionsOfManyLateAttempts(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA, nodeB}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA, nodeB}, client.WithUnavailableAfter(time.Hour), client.WithPing(time.Second, time.Second))
		lock := fx.acquire(c, "k", client.WithLease(time.Hour), client.WithoutRenewal())
		fx.intercept("", func(s *session, r *wire.Request) action {
			if r.Op == wire.OpKeep && r.Lease == time.Minute {
				return action{reply: fmt.Sprintf("M - %d", fx.generation)}
			}
			return action{}
		})
		checkIs(t, lock.Renew(fx.timeout(15*time.Second), time.Minute), context.DeadlineExceeded)
		mustRenew(t, lock, time.Hour)
		fx.checkEarlierKeepsGivenUp()
	})
}

func TestLongerKeepGivesUpConnectionBrokenDuringCancel(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		// The client logs a lost connection just before it fails the calls there.
		c := fx.client([]string{nodeA}, logTo(func(line string) {
			if strings.HasSuffix(line, "server lost") {
				cancel()
				time.Sleep(time.Millisecond)
			}
		}))
		lock := fx.acquire(c, "k", client.WithLease(time.Hour), client.WithoutRenewal())
		fx.intercept("", sequence(wire.OpKeep, ignored, ignored, served))
		time.AfterFunc(1500*time.Millisecond, func() { linkOf(fx.requests(wire.OpKeep)[0]).reset() })
		checkIs(t, lock.Renew(ctx, time.Minute), context.Canceled)
		mustRenew(t, lock, time.Hour)
		fx.checkEarlierKeepsGivenUp()
		time.Sleep(time.Second)
	})
}

func TestLateKeepReplyCountsFromItsOwnAttempt(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		responses []response
		sent      time.Duration
	}{
		"first attempt":             {[]response{withAction(action{delay: 3500 * time.Millisecond}), ignored}, 0},
		"second attempt":            {[]response{ignored, withAction(action{delay: 2500 * time.Millisecond}), ignored}, time.Second},
		"first attempt, in backoff": {[]response{withAction(action{delay: 3500 * time.Millisecond}), notReady}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
				lock, start := fx.acquire(fx.client([]string{nodeA}), "k"), time.Now()
				fx.intercept("", sequence(wire.OpKeep, test.responses...))
				mustRenew(t, lock, time.Minute)
				checkEqual(t, "duration of the keep", time.Since(start), 3500*time.Millisecond)
				checkEqual(t, "deadline", lock.Deadline().Sub(start), test.sent+time.Minute)
			})
		})
	}
}

// The shorter Keep is still in transit on another connection when the longer one is answered.
func TestDelayedShorterKeepCannotShortenLease(t *testing.T) {
	t.Parallel()
	for slow := range 2 {
		t.Run(fmt.Sprint("connection ", slow), func(t *testing.T) {
			simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
				c := fx.client([]string{nodeA})
				lock := fx.acquire(c, "k", client.WithLease(time.Minute), client.WithoutRenewal())
				fx.link(slow).up.setDelay(3 * time.Second)
				mustRenew(t, lock, 5*time.Second)
				go func() { _, _ = c.Query(t.Context(), "other") }()
				synctest.Wait()
				mustRenew(t, lock, time.Minute)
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

func TestRenewalQueuedBehindKeepUsesNewLease(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA})
		lock := fx.acquire(c, "k", client.WithLease(9*time.Second))
		fx.intercept("", once(wire.OpKeep, action{delay: 400 * time.Millisecond}))
		time.Sleep(2800 * time.Millisecond)
		mustRenew(t, lock, time.Hour)
		time.Sleep(time.Minute)
		if left := time.Until(lock.Deadline()); left < 50*time.Minute {
			t.Errorf("got a remaining lease of %s, want at least 50m", left)
		}
		fx.release(lock)
	})
}

func TestKeepAnsweredAfterReleaseDoesNotReviveLock(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		lock := fx.acquire(fx.client([]string{nodeA}), "k")
		deadline := lock.Deadline()
		fx.intercept("", once(wire.OpKeep, action{delay: time.Second / 2}))
		time.AfterFunc(time.Second/4, func() { fx.release(lock) })
		checkIs(t, lock.Renew(t.Context(), time.Hour), client.ErrReleased)
		checkEqual(t, "change of the deadline", lock.Deadline().Sub(deadline), 0)
		checkIs(t, context.Cause(lock.Context()), client.ErrReleased)
	})
}

func TestCancelledKeepDoesNotReorderOthers(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		lock, start := fx.acquire(fx.client([]string{nodeA}), "k"), time.Now()
		fx.intercept("", once(wire.OpKeep, action{delay: time.Second / 2}))
		go func() { checkIs(t, lock.Renew(t.Context(), time.Hour), nil) }()
		synctest.Wait()
		checkIs(t, lock.Renew(fx.timeout(time.Second/4), time.Second), context.DeadlineExceeded)
		mustRenew(t, lock, time.Minute)
		checkEqual(t, "deadline", lock.Deadline().Sub(start), time.Minute+time.Second/2)
	})
}

// The server may have applied the shorter lease.
func TestUnansweredShorterKeepTriggersRenewal(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA})
		lock := fx.acquire(c, "k", client.WithLease(time.Minute))
		time.Sleep(time.Second)
		fx.intercept("", times(1, wire.OpKeep, action{ignore: true}))
		ctx := fx.timeout(100 * time.Millisecond)
		checkIs(t, lock.Renew(ctx, 10*time.Second), context.DeadlineExceeded)
		time.Sleep(15 * time.Second)
		if err := lock.Err(); err != nil {
			t.Errorf("the lock ended with %v after %d renewals", err, len(fx.requests(wire.OpKeep)))
		}
		fx.release(lock)
	})
}
