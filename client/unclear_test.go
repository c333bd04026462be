package client_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// hook chooses the action for each request that a node receives.
type hook func(s *session, r *wire.Request) action

// response chooses the action for one request of a sequence.
type response func(r *wire.Request) action

func withAction(a action) response { return func(*wire.Request) action { return a } }

func refusing(code wire.Code) response {
	return func(r *wire.Request) action { return action{reply: refusal(r, code)} }
}

func redirecting(addr string) response {
	return func(r *wire.Request) action {
		return action{reply: formatReply(&wire.Reply{Kind: wire.KindMoved, Tag: r.Tag, Addr: []byte(addr), Op: r.Op, Key: r.Key})}
	}
}

// sequence applies one response to each request with the given op. The last response repeats.
func sequence(op wire.Op, responses ...response) hook {
	var seen atomic.Int64
	return func(_ *session, r *wire.Request) action {
		if r.Op != op {
			return action{}
		}
		return responses[min(int(seen.Add(1)), len(responses))-1](r)
	}
}

var (
	served     = withAction(action{})
	ignored    = withAction(action{ignore: true})
	replyLost  = withAction(action{dropReply: true})
	resetAfter = withAction(action{resetAfter: true})
	notReady   = refusing(wire.CodeNotReady)
	denied     = refusing(wire.CodeDenied)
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
				if lock.Keep(fx.timeout(2*time.Second), test.lease) == nil {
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

// awaitEnd waits for a lock to end and returns the time.
func awaitEnd(t *testing.T, lock *client.Lock) time.Time {
	t.Helper()
	select {
	case <-lock.Done():
	case <-time.After(2 * time.Minute):
		t.Errorf("timed out waiting for the lock on %q to end", lock.Key())
	}
	return time.Now()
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
			go func() { kept <- lock.Keep(t.Context(), 2*time.Second) }()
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
		checkIs(t, lock.Keep(t.Context(), time.Second), client.ErrUnavailable)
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
				checkIs(t, lock.Keep(fx.timeout(time.Second/2), n*time.Minute), context.DeadlineExceeded)
				fx.requestReplacements(nodeA)
			}
			fx.intercept("", nil)
			mustKeep(t, lock, time.Minute)
			if !slices.Contains(minutes[1:], 5) {
				checkEqual(t, "connections given up for an equal lease", len(fx.requests(wire.OpGiveUp)), 0)
			}
			mustKeep(t, lock, 2*time.Minute)
			fx.checkEarlierKeepsGivenUp()

			before := len(fx.requests(wire.OpGiveUp))
			time.Sleep(time.Second)
			fx.requestReplacements(nodeA)
			mustKeep(t, lock, 3*time.Minute)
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
		checkIs(t, lock.Keep(fx.timeout(15*time.Second), time.Minute), context.DeadlineExceeded)
		mustKeep(t, lock, time.Hour)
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
		checkIs(t, lock.Keep(ctx, time.Minute), context.Canceled)
		mustKeep(t, lock, time.Hour)
		fx.checkEarlierKeepsGivenUp()
		time.Sleep(time.Second)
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
				mustKeep(t, lock, time.Minute)
				checkEqual(t, "duration of the keep", time.Since(start), 3500*time.Millisecond)
				checkEqual(t, "deadline", lock.Deadline().Sub(start), test.sent+time.Minute)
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

func TestMismatchedReplyIsRejected(t *testing.T) {
	t.Parallel()
	for _, reply := range []string{"A#1 7 other", "K#1 7 k"} {
		simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
			fx.intercept("", once(wire.OpAcquire, action{reply: reply}))
			lock := fx.acquire(fx.client([]string{nodeA}), "k")
			token, _ := fx.holder("k")
			checkEqual(t, "token after "+reply, lock.Token(), token)
		})
	}
}
