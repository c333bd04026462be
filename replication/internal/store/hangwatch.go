package store

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/caddylock/caddylock/lockcore"
)

// hangWatch notices work that makes no progress. The work does not read a clock.
type hangWatch struct {
	// turn is odd during the work, and grows with its progress. overdue is the last turn that took too long.
	turn, overdue atomic.Uint64
	// lateCalls counts the calls that have returned in an overdue turn. stuck is the last turn in which one call has
	// outlasted the watcher's patience.
	lateCalls, stuck atomic.Uint64
	// seen is the call at the last watch, and seenAt when it was first seen.
	seen   call
	seenAt lockcore.Instant
}

// call identifies one call to the disk.
type call struct{ turn, lateCalls uint64 }

func (w *hangWatch) current() call { return call{w.turn.Load(), w.lateCalls.Load()} }

func (w *hangWatch) begin() { w.turn.Add(1) }
func (w *hangWatch) end()   { w.turn.Add(1) }

// progress restarts the time, unless the work is overdue already. A disk whose every sync exceeds the limit
// would otherwise count as healthy between two of them.
func (w *hangWatch) progress() {
	if !w.hangs() {
		w.turn.Add(2)
	} else {
		w.lateCalls.Add(1)
	}
}

// watch is called regularly under the recorder's mu. It notes a call that has exceeded the limit or the patience.
func (w *hangWatch) watch(now lockcore.Instant, limit, patience time.Duration) {
	if c := w.current(); c != w.seen {
		w.seen, w.seenAt = c, now
	}
	if w.seen.turn%2 == 0 {
		return
	}

	waited := now.Since(w.seenAt)
	if waited >= limit*9/10 { // Calls at whole seconds vary a little.
		w.overdue.Store(w.seen.turn)
	}
	if w.hangs() && waited >= patience {
		w.stuck.Store(w.seen.turn)
	}
}

// callSince returns when watch first saw the call that is under way, or 0. The caller holds the recorder's mu.
func (w *hangWatch) callSince() lockcore.Instant {
	if w.seen.turn%2 == 0 || w.seen != w.current() {
		return 0
	}
	return w.seenAt
}

func (w *hangWatch) isStuck() bool { return w.hangs() && w.stuck.Load() == w.overdue.Load() }

func (w *hangWatch) hangs() bool {
	turn := w.turn.Load()
	return turn%2 == 1 && turn == w.overdue.Load()
}

// watchedMutex notices a holder that makes no progress.
type watchedMutex struct {
	mu sync.Mutex
	hangWatch
}

func (m *watchedMutex) Lock() {
	m.mu.Lock()
	m.begin()
}

func (m *watchedMutex) Unlock() {
	m.end()
	m.mu.Unlock()
}

func (m *watchedMutex) TryLock() bool {
	if !m.mu.TryLock() {
		return false
	}
	m.begin()
	return true
}
