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

// fate decides how a node treats one request.
type fate func(r *wire.Request) action

func doing(a action) fate { return func(*wire.Request) action { return a } }

func refusing(code wire.Code) fate {
	return func(r *wire.Request) action { return action{say: refusal(r, code)} }
}

func redirecting(addr string) fate {
	return func(r *wire.Request) action {
		return action{say: line(&wire.Reply{Kind: wire.KindMoved, Tag: r.Tag, Addr: []byte(addr), Op: r.Op, Key: r.Key})}
	}
}

// inTurn gives the requests of an op one fate each. The last fate holds for all further ones.
func inTurn(op wire.Op, fates ...fate) func(*session, *wire.Request) action {
	var seen atomic.Int64
	return func(_ *session, r *wire.Request) action {
		if r.Op != op {
			return action{}
		}
		return fates[min(int(seen.Add(1)), len(fates))-1](r)
	}
}

var (
	served    = doing(action{})
	ignored   = doing(action{ignore: true})
	replyLost = doing(action{drop: true})
	cutAfter  = doing(action{cutAfter: true})
	unready   = refusing(wire.CodeNotReady)
	denied    = refusing(wire.CodeDenied)
)

func TestAFailedKeepLeavesTheEarliestPossibleDeadline(t *testing.T) {
	t.Parallel()
	const short, before, long = 10 * time.Second, time.Minute, time.Hour
	for name, test := range map[string]struct {
		lease, want time.Duration
		fates       []fate
	}{
		"shorter, no reply":             {short, short, []fate{replyLost}},
		"shorter, connections break":    {short, short, []fate{cutAfter}},
		"shorter, no reply, not ready":  {short, short, []fate{replyLost, unready}},
		"shorter, not ready, no reply":  {short, short, []fate{unready, replyLost}},
		"shorter, no reply, redirected": {short, short, []fate{replyLost, redirecting(nodeA)}},
		"shorter, no reply, denied":     {short, short, []fate{replyLost, denied}},
		"shorter, not ready":            {short, before, []fate{unready}},
		"very short, not ready":         {time.Second, before, []fate{unready}},
		"shorter, redirected":           {short, before, []fate{redirecting(nodeA), unready}},
		"shorter, denied":               {short, before, []fate{denied}},
		"longer, no reply":              {long, before, []fate{ignored}},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, []string{nodeA}, func(t *testing.T, w *world) {
				c := w.client([]string{nodeA})
				time.Sleep(time.Second)
				lock, start := w.acquire(c, "k", client.WithLease(before), client.WithoutRenewal()), time.Now()
				w.on("", inTurn(wire.OpKeep, test.fates...))
				if lock.Keep(w.within(2*time.Second), test.lease) == nil {
					t.Fatal("the keep succeeded")
				}
				w.on("", nil)
				equal(t, "deadline", lock.Deadline().Sub(start), test.want)
				equal(t, "end of the lock", endOf(t, lock).Sub(start), test.want)
				matches(t, lock.Release(t.Context()), client.ErrLeaseOver)
			})
		})
	}
}

// endOf waits for a lock to end and returns the time.
func endOf(t *testing.T, lock *client.Lock) time.Time {
	t.Helper()
	select {
	case <-lock.Done():
	case <-time.After(2 * time.Minute):
		t.Errorf("the lock on %q does not end", lock.Key())
	}
	return time.Now()
}

func TestALockEndsOnTimeWhileAShorterKeepWaitsForItsReply(t *testing.T) {
	t.Parallel()
	// After 19.5 s a renewal falls due and queues behind the keep.
	for _, age := range []time.Duration{0, time.Second, 19500 * time.Millisecond} {
		play(t, []string{nodeA}, func(t *testing.T, w *world) {
			lock := w.acquire(w.client([]string{nodeA}), "k", client.WithLease(time.Minute))
			time.Sleep(age)
			w.on("", inTurn(wire.OpKeep, replyLost, ignored))
			start, kept := time.Now(), make(chan error)
			go func() { kept <- lock.Keep(t.Context(), 2*time.Second) }()
			equal(t, "end of the lock", endOf(t, lock).Sub(start), 2*time.Second)
			matches(t, <-kept, client.ErrUnavailable)
		})
	}
}

func TestAShorterKeepThatWasNeverSentChangesNothing(t *testing.T) {
	t.Parallel()
	play(t, []string{nodeA}, func(t *testing.T, w *world) {
		lock := w.acquire(w.client([]string{nodeA}), "k", client.WithLease(time.Hour))
		deadline := lock.Deadline()
		w.stop(nodeA)
		synctest.Wait()
		matches(t, lock.Keep(t.Context(), time.Second), client.ErrUnavailable)
		w.start(nodeA)
		time.Sleep(5 * time.Second)
		equal(t, "change of the deadline", lock.Deadline().Sub(deadline), 0)
		w.release(lock)
	})
}

// checkOvertaken fails the test if a server could still carry out an earlier keep after the last one.
func (w *world) checkOvertaken() {
	w.t.Helper()
	keeps := w.requests(wire.OpKeep)
	last := keeps[len(keeps)-1].s
	w.locked(func() {
		for _, k := range keeps {
			if k.s != last && !last.gaveUp[k.s.number] {
				w.t.Errorf("connection %d was not given up, and %q is unanswered there", k.s.number, k.line)
			}
		}
	})
}

func TestALongerKeepGivesUpTheConnectionsOfAllUnansweredKeeps(t *testing.T) {
	t.Parallel()
	for _, minutes := range [][]time.Duration{{1}, {5, 1}, {1, 5}, {1, 1, 1}} {
		play(t, []string{nodeA, nodeB}, func(t *testing.T, w *world) {
			lock := w.acquire(w.client([]string{nodeA, nodeB}), "k", client.WithLease(time.Hour), client.WithoutRenewal())
			w.on("", inTurn(wire.OpKeep, ignored))
			for _, n := range minutes {
				matches(t, lock.Keep(w.within(time.Second/2), n*time.Minute), context.DeadlineExceeded)
				w.askForOthers(nodeA)
			}
			w.on("", nil)
			keep(t, lock, time.Minute)
			if !slices.Contains(minutes[1:], 5) {
				equal(t, "connections given up for an equal lease", len(w.requests(wire.OpGiveUp)), 0)
			}
			keep(t, lock, 2*time.Minute)
			w.checkOvertaken()

			before := len(w.requests(wire.OpGiveUp))
			time.Sleep(time.Second)
			w.askForOthers(nodeA)
			keep(t, lock, 3*time.Minute)
			equal(t, "connections given up again", len(w.requests(wire.OpGiveUp))-before, 0)
		})
	}
}

// The client listens to eight late tries. It must not forget where it sent the ninth.
func TestALongerKeepGivesUpTheConnectionsOfManyLateTries(t *testing.T) {
	t.Parallel()
	play(t, []string{nodeA, nodeB}, func(t *testing.T, w *world) {
		c := w.client([]string{nodeA, nodeB}, client.WithUnavailableAfter(time.Hour), client.WithPing(time.Second, time.Second))
		lock := w.acquire(c, "k", client.WithLease(time.Hour), client.WithoutRenewal())
		w.on("", func(s *session, r *wire.Request) action {
			if r.Op == wire.OpKeep && r.Lease == time.Minute {
				return action{say: fmt.Sprintf("M - %d", w.generation)}
			}
			return action{}
		})
		matches(t, lock.Keep(w.within(15*time.Second), time.Minute), context.DeadlineExceeded)
		keep(t, lock, time.Hour)
		w.checkOvertaken()
	})
}

func TestALongerKeepGivesUpAConnectionThatBrokeAsTheShorterOneWasCancelled(t *testing.T) {
	t.Parallel()
	play(t, []string{nodeA}, func(t *testing.T, w *world) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		// The client logs a lost connection just before it fails the calls there.
		c := w.client([]string{nodeA}, logTo(func(line string) {
			if strings.HasSuffix(line, "server lost") {
				cancel()
				time.Sleep(time.Millisecond)
			}
		}))
		lock := w.acquire(c, "k", client.WithLease(time.Hour), client.WithoutRenewal())
		w.on("", inTurn(wire.OpKeep, ignored, ignored, served))
		time.AfterFunc(1500*time.Millisecond, func() { carrier(w.requests(wire.OpKeep)[0]).reset() })
		matches(t, lock.Keep(ctx, time.Minute), context.Canceled)
		keep(t, lock, time.Hour)
		w.checkOvertaken()
		time.Sleep(time.Second)
	})
}

func TestNotHeldMeansReleasedOnlyIfAnEarlierTryMayHaveBeenCarriedOut(t *testing.T) {
	t.Parallel()
	moved := redirecting(nodeA)
	for name, test := range map[string]struct {
		fates []fate
		want  error
	}{
		"redirected":           {[]fate{moved, served}, client.ErrNotHeld},
		"redirected twice":     {[]fate{moved, moved, served}, client.ErrNotHeld},
		"not ready":            {[]fate{unready, served}, client.ErrNotHeld},
		"no reply":             {[]fate{replyLost, served}, nil},
		"no reply, redirected": {[]fate{replyLost, moved, served}, nil},
		"redirected, cut":      {[]fate{moved, cutAfter, served}, nil},
		"cut, not ready":       {[]fate{cutAfter, unready, served}, nil},
		"cut, denied":          {[]fate{cutAfter, denied}, client.ErrRefused},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, []string{nodeA}, func(t *testing.T, w *world) {
				c := w.client([]string{nodeA})
				lock := w.acquire(c, "k")
				w.let("k")
				w.on("", inTurn(wire.OpRelease, test.fates...))
				err := lock.Release(t.Context())
				matches(t, err, test.want)
				equal(t, "reported as lost", errors.Is(err, client.ErrLost), test.want == client.ErrNotHeld)
				equal(t, "counted as lost", c.Stats().Lost == 1, test.want == client.ErrNotHeld)
				equal(t, "counted as released", c.Stats().Released == 1, test.want == nil)

				w.hold("k", time.Minute)
				w.on("", inTurn(wire.OpRelease, test.fates...))
				matches(t, c.Release(t.Context(), "k", lock.Token()), test.want)
				w.let("k")
			})
		})
	}
}

func TestALateReplyToAKeepCountsFromItsOwnTry(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		fates []fate
		sent  time.Duration
	}{
		"first try":                 {[]fate{doing(action{late: 3500 * time.Millisecond}), ignored}, 0},
		"second try":                {[]fate{ignored, doing(action{late: 2500 * time.Millisecond}), ignored}, time.Second},
		"first try, during a pause": {[]fate{doing(action{late: 3500 * time.Millisecond}), unready}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, []string{nodeA}, func(t *testing.T, w *world) {
				lock, start := w.acquire(w.client([]string{nodeA}), "k"), time.Now()
				w.on("", inTurn(wire.OpKeep, test.fates...))
				keep(t, lock, time.Minute)
				equal(t, "duration of the keep", time.Since(start), 3500*time.Millisecond)
				equal(t, "deadline", lock.Deadline().Sub(start), test.sent+time.Minute)
			})
		})
	}
}

func TestALockLostByTheClockIsReleasedOnceBecauseARenewalMayHaveArrived(t *testing.T) {
	t.Parallel()
	play(t, []string{nodeA}, func(t *testing.T, w *world) {
		lock := w.acquire(w.client([]string{nodeA}), "k")
		w.on("", inTurn(wire.OpKeep, replyLost))
		endOf(t, lock)
		token, _ := w.holder("k")
		equal(t, "holder at the server", token, lock.Token())
		for range 2 {
			matches(t, lock.Release(t.Context()), client.ErrLeaseOver)
			w.checkIdle("after the release")
		}
		equal(t, "releases", len(w.requests(wire.OpRelease)), 1)
	})
}

func TestAReplyForAnotherKeyOrRequestIsNotBelieved(t *testing.T) {
	t.Parallel()
	for _, reply := range []string{"A#1 7 other", "K#1 7 k"} {
		play(t, []string{nodeA}, func(t *testing.T, w *world) {
			w.on("", once(wire.OpAcquire, action{say: reply}))
			lock := w.acquire(w.client([]string{nodeA}), "k")
			token, _ := w.holder("k")
			equal(t, "token after "+reply, lock.Token(), token)
		})
	}
}
