package locktest

import (
	"sync/atomic"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication"
)

const (
	// patience turns a test that would hang into one that fails with a reason.
	patience = 30 * time.Second
	// maxPause is the longest pause between two checks of a condition.
	maxPause = 5 * time.Millisecond
	// maxOpDelay is how long a new operation waits for the clock to move. It cannot wait for ever,
	// because it may come from a hook that the clock waits for.
	maxOpDelay = 100 * time.Millisecond
)

// Now returns the time on the server's clock, to which Lock.Deadline refers.
func (s *Server) Now() time.Time { return s.clock.Now() }

// Advance moves the clock forward by d, which must not be negative. Everything that is due until
// then, including at the last instant, happens in order and at its exact time:
//
//   - A renewed lock stays held, unless its client is disconnected.
//   - Any other lock ends with its lease, and the first waiter gets the key at that instant.
//   - A wait times out.
//   - A lock ends at its at-most time, and a released key becomes free at its at-least time.
//
// Every renewal is a real request, so the cost grows with d.
func (s *Server) Advance(d time.Duration) {
	if d < 0 {
		s.fatalf("Advance(%s): the clock cannot go back", d)
	}
	if s.clock.system {
		time.Sleep(d)
	}
	defer s.takeTurn()()
	s.runUntil(s.Now().Add(d))
}

// AwaitWaiters waits until exactly n acquires are queued for key. Call it between starting a
// goroutine that acquires the key and moving the clock. It fails after 30 seconds.
func (s *Server) AwaitWaiters(key string, n int) {
	got := 0
	if !poll(patience, func() bool {
		got = s.countWaiters(func(w *lockcore.Waiting) bool { return string(w.Key) == key })
		return got == n
	}) {
		s.fatalf("%q has %d waiters after %s, want %d", key, got, patience, n)
	}
}

// AwaitPoolWaiters is like [Server.AwaitWaiters] for the callers of the pool with these keys.
func (s *Server) AwaitPoolWaiters(keys []string, n int) {
	members := wire.MembersOf(keys, 0)
	if err := wire.CheckPool(members, 1); err != nil {
		s.fatalf("AwaitPoolWaiters: %v", err)
	}
	s.AwaitWaiters(wire.PoolName(members), n)
}

// countWaiters counts the connected waiters that match.
func (s *Server) countWaiters(matches func(*lockcore.Waiting) bool) (n int) {
	s.node.Walk(func(*lockcore.Held) {}, func(w *lockcore.Waiting) {
		if !w.Away && matches(w) {
			n++
		}
	})
	return n
}

// isInMemory reports whether a waiter belongs to a client from NewClient. See [replication.Caller].
func isInMemory(w *lockcore.Waiting) bool { return w.Owner.Addr == "memory" }

// settle waits until the clients have handled everything that has happened.
func (s *Server) settle() { s.runUntil(s.Now()) }

// runUntil fires the timers that are due by end, one at a time.
func (s *Server) runUntil(end time.Time) {
	defer s.activity.clockWaits.Store(false)
	for fire := s.step(end); fire != nil; fire = s.step(end) {
		fire()
	}
}

// step calls clock.step as soon as every running operation is an acquire in the server's queue.
func (s *Server) step(end time.Time) (fire func()) {
	time.Sleep(time.Nanosecond) // In a synctest bubble, this lets all other goroutines finish.
	if !poll(patience, func() (moved bool) {
		decisions := s.activity.decisions.Load()
		if decisions != s.queuedAfter {
			s.queued, s.queuedAfter = s.countWaiters(isInMemory), decisions
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		fire, moved = s.clock.step(end, func() bool {
			return s.inflight() == s.queued && s.activity.decisions.Load() == decisions
		})
		if !moved {
			s.activity.clockWaits.Store(true)
		}
		return moved
	}) {
		s.fatalf("a client is still busy after %s; check that its hook and its logger return", patience)
	}
	return fire
}

// inflight counts the operations of all clients. s.mu must be held.
func (s *Server) inflight() (n int) {
	for _, e := range s.endpoints {
		n += e.view.Inflight()
	}
	return n
}

// activity coordinates the clock with concurrent requests.
type activity struct {
	// decisions grows whenever the queues may have changed.
	decisions atomic.Uint64
	// clockWaits reports whether operations have held up the current runUntil.
	clockWaits atomic.Bool
}

// Observe implements [replication.Observer].
func (a *activity) Observe(int, []lockcore.Effect, replication.Cause) { a.decisions.Add(1) }

// yieldToClock delays a new operation, so that busy clients cannot starve the clock.
func (a *activity) yieldToClock() {
	poll(maxOpDelay, func() bool { return !a.clockWaits.Load() })
}

// poll reports whether condition became true within the limit.
func poll(limit time.Duration, condition func() bool) bool {
	began := time.Now()
	for pause := time.Nanosecond; !condition(); pause = min(2*pause, maxPause) {
		if time.Since(began) > limit {
			return false
		}
		time.Sleep(pause)
	}
	return true
}
