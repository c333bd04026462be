package client

import (
	"maps"
	"slices"
	"sync"
	"time"
)

// ownTimerAfter is the longest time that a lock goes without a timer of its own.
const ownTimerAfter = 100 * time.Millisecond

// lockSet holds the locks of a client. Most locks are released within moments, so a new lock only
// joins a linked list with one shared timer. If it is still held when that timer fires, it gets a
// map entry and its own timer.
type lockSet struct {
	mu           sync.Mutex
	fresh        *Lock // head of the list of new locks
	freshCount   int
	timer        *time.Timer // runs startOwnTimers
	timerRunning bool
	byToken      map[uint64]*Lock // all other locks
	closed       bool
}

func (s *lockSet) init() {
	s.byToken = make(map[uint64]*Lock)
	s.timer = time.AfterFunc(ownTimerAfter, s.startOwnTimers)
	s.timer.Stop()
}

// add adds l and returns true, unless the set is closed.
func (s *lockSet) add(l *Lock) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return false
	}
	if !s.timerRunning {
		s.timerRunning = true
		s.timer.Reset(ownTimerAfter)
	}
	s.freshCount++
	l.sharesTimer, l.next = true, s.fresh
	if s.fresh != nil {
		s.fresh.prev = l
	}
	s.fresh = l
	return true
}

func (s *lockSet) remove(l *Lock) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !l.sharesTimer {
		delete(s.byToken, l.token)
		return
	}
	s.freshCount--
	if l.next != nil {
		l.next.prev = l.prev
	}
	if l.prev != nil {
		l.prev.next = l.next
	} else {
		s.fresh = l.next
	}
	l.sharesTimer, l.next, l.prev = false, nil, nil
}

// startOwnTimers gives each new lock its own timer.
func (s *lockSet) startOwnTimers() {
	for _, l := range s.moveFresh() {
		l.setTimer()
	}
}

// moveFresh moves the new locks from the list to the map and returns them.
func (s *lockSet) moveFresh() (moved []*Lock) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for l := s.fresh; l != nil; {
		next := l.next
		l.sharesTimer, l.next, l.prev = false, nil, nil
		s.byToken[l.token] = l
		moved = append(moved, l)
		l = next
	}
	s.fresh, s.freshCount, s.timerRunning = nil, 0, false
	return moved
}

func (s *lockSet) holds(token uint64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for l := s.fresh; l != nil; l = l.next {
		if l.token == token {
			return true
		}
	}
	return s.byToken[token] != nil
}

func (s *lockSet) size() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.byToken) + s.freshCount
}

// close rejects further locks and returns the held ones.
func (s *lockSet) close() []*Lock {
	s.mu.Lock()
	s.closed = true
	s.timer.Stop()
	s.mu.Unlock()
	return s.list()
}

func (s *lockSet) list() []*Lock {
	s.startOwnTimers()
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Values(s.byToken))
}

// renewAll renews every lock now, including locks without autoRenew.
func (s *lockSet) renewAll() {
	for _, l := range s.list() {
		l.scheduleRenewalNow()
	}
}
