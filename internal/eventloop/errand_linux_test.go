package eventloop

import (
	"io"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/caddylock/caddylock/test/poll"
)

// inTurn calls f in a socket's next turn.
func inTurn(t *testing.T, here Conn, there io.Writer, f func()) {
	t.Helper()
	if _, err := io.WriteString(there, "x"); err != nil {
		t.Fatal(err)
	}
	_ = here.SetReadDeadline(time.Now().Add(patience))
	called := false
	here.Serve(func() (more bool) {
		if n, _ := here.TryRead(make([]byte, 1)); n > 0 {
			f()
			called = true
		}
		return !called
	})
	if !called {
		t.Fatal("the socket got no turn")
	}
}

// untilTaken offers an errand in one turn after the other, because a loop may refuse any. It calls then
// in the turn that succeeds.
func untilTaken(t *testing.T, errand func(), then func()) {
	t.Helper()
	here, there := movedPair(t)
	poll.Until(t, "the loop takes an errand", func() (taken bool) {
		inTurn(t, here, there, func() {
			taken = here.Offer(errand, maxErrand)
			if taken {
				then()
			}
		})
		return taken
	})
}

// afterRound returns a socket whose loop has yet to run the errand of a round.
func afterRound() (*fdConn, *loop) {
	s, l := new(fdConn), &loop{pool: new(pool)}
	s.loop.Store(l)
	l.round(new(runner), nil, time.Now())
	return s, l
}

func TestLoopRunsOneShortErrandInARound(t *testing.T) {
	for busy, longest := range map[bool]time.Duration{false: maxErrand, true: briefErrand} {
		s, l := afterRound()
		ran := false
		if s.Offer(func() {}, maxErrand+1) || !s.Offer(func() { ran = true }, longest) || s.Offer(func() {}, 0) {
			t.Fatal("want the loop to refuse a slow errand, take a short one and refuse the next")
		}
		if l.runErrand(new(runner), busy); !ran {
			t.Errorf("the loop has not run an errand of %s itself", longest)
		}
		if s.Offer(func() {}, 0) {
			t.Error("the loop has taken an errand between two rounds")
		}
	}
}

func TestBusyLoopLeavesItsErrandToAGoroutine(t *testing.T) {
	s, l := afterRound()
	returned, ran := make(chan struct{}), make(chan struct{})
	s.Offer(func() {
		await(t, returned)
		close(ran)
	}, briefErrand+1)
	l.runErrand(new(runner), true)
	close(returned)
	await(t, ran)
}

func TestErrandDoesNotWaitForSlowCallback(t *testing.T) {
	ran := make(chan struct{})
	untilTaken(t, func() { close(ran) }, func() { await(t, ran) })
}

func TestSocketsDoNotWaitForErrandThatHangs(t *testing.T) {
	began, over := make(chan struct{}), make(chan struct{})
	defer close(over)
	untilTaken(t, func() {
		close(began)
		<-over
	}, func() {})
	await(t, began)
	here, there := movedPair(t)
	inTurn(t, here, there, func() {})
}

// Errands come from the loop and from outside, while sockets move and runners are replaced.
func TestEachTakenErrandRunsOnce(t *testing.T) {
	here, there := movedPair(t)
	KeepMoving(t)
	var taken, ran atomic.Int64
	offer := func() {
		if here.Offer(func() { ran.Add(1) }, 0) {
			taken.Add(1)
		}
	}
	var over atomic.Bool
	var outside sync.WaitGroup
	outside.Go(func() {
		for ; !over.Load(); runtime.Gosched() {
			offer()
		}
	})
	deadline := time.Now().Add(patience)
	for taken.Load() < 200 && time.Now().Before(deadline) {
		inTurn(t, here, there, offer)
	}
	over.Store(true)
	outside.Wait()
	poll.Until(t, "the errands that were taken have run", func() bool { return ran.Load() >= taken.Load() })
	if ran.Load() != taken.Load() || taken.Load() < 200 {
		t.Errorf("%d errands ran of the %d that were taken, want all of at least 200", ran.Load(), taken.Load())
	}
}
