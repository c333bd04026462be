package client

import (
	"slices"
	"sync"
	"time"
)

const (
	// ownTimerAfter is the longest time that a lock goes without a timer of its own.
	ownTimerAfter = 100 * time.Millisecond
	// sweepInterval is the longest time between two sweeps while a lock is held. It bounds how late
	// a holder is told of a lease that ended during a suspension.
	sweepInterval = 500 * time.Millisecond
)

// lockSet holds the locks of a client. Most locks are released within moments, so a new lock only
// joins a linked list with one shared timer. If it is still held when that timer fires, it moves to
// the list of its key and gets its own timer.
type lockSet struct {
	mu        sync.Mutex
	fresh     *Lock            // head of the list of new locks
	old       map[string]*Lock // heads of the lists of all other locks, by key
	count     int
	timer     *time.Timer // runs Client.sweep
	sweepSoon bool        // the timer fires within ownTimerAfter
	closed    bool
}

func (s *lockSet) init(sweep func()) {
	s.old = make(map[string]*Lock)
	s.timer = time.AfterFunc(ownTimerAfter, sweep)
	s.timer.Stop()
}

// sweep does the periodic work for held locks. A harness has a clock of its own, so there it only
// starts their timers.
func (c *Client) sweep() {
	if c.harnessed() {
		c.inflight.Add(1) // A timer would be late if that clock moved while it is being set.
		defer c.endOp()
		c.locks.startOwnTimers()
		return
	}
	c.locks.startOwnTimers()
	c.catchUp()
	c.findReentry()
	c.locks.scheduleSweep()
}

// scheduleSweep sets the timer if a lock is held, unless add has set it.
func (s *lockSet) scheduleSweep() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.count > 0 && !s.sweepSoon && !s.closed {
		s.timer.Reset(sweepInterval)
	}
}

// add adds l and returns true, unless the set is closed.
func (s *lockSet) add(l *Lock) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return false
	}
	if !s.sweepSoon {
		s.sweepSoon = true
		s.timer.Reset(ownTimerAfter)
	}
	s.count++
	l.sharesTimer, s.fresh = true, l.linkBefore(s.fresh)
	return true
}

// linkBefore makes l the new head of a list, and returns it.
func (l *Lock) linkBefore(head *Lock) *Lock {
	l.prev, l.next = nil, head
	if head != nil {
		head.prev = l
	}
	return l
}

// remove removes a lock that is in the set.
func (s *lockSet) remove(l *Lock) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.count--
	if l.next != nil {
		l.next.prev = l.prev
	}
	switch {
	case l.prev != nil:
		l.prev.next = l.next
	case l.sharesTimer:
		s.fresh = l.next
	case l.next != nil:
		s.old[l.key] = l.next
	default:
		delete(s.old, l.key)
	}
	l.next, l.prev = nil, nil
}

// startOwnTimers moves the new locks to the lists of their keys, and gives each its own timer.
func (s *lockSet) startOwnTimers() {
	s.mu.Lock()
	moved := appendList(nil, s.fresh)
	for _, l := range moved {
		l.sharesTimer, s.old[l.key] = false, l.linkBefore(s.old[l.key])
	}
	s.fresh, s.sweepSoon = nil, false
	s.mu.Unlock()
	for _, l := range moved {
		l.setTimer()
	}
}

func appendList(locks []*Lock, head *Lock) []*Lock {
	for l := head; l != nil; l = l.next {
		locks = append(locks, l)
	}
	return locks
}

// holders returns the locks on key.
func (s *lockSet) holders(key string) []*Lock {
	s.mu.Lock()
	defer s.mu.Unlock()
	locks := appendList(nil, s.old[key])
	for l := s.fresh; l != nil; l = l.next {
		if l.key == key {
			locks = append(locks, l)
		}
	}
	return locks
}

func (s *lockSet) holds(key string, token uint64) bool {
	return slices.ContainsFunc(s.holders(key), func(l *Lock) bool { return l.token == token })
}

// oldExclude applies excludes to the locks on key. To save a search, it ignores the new locks.
func (s *lockSet) oldExclude(key []byte, limit uint32) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return excludes(appendList(nil, s.old[string(key)]), limit)
}

func (s *lockSet) size() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.count
}

// close rejects further locks and returns the held ones.
func (s *lockSet) close() []*Lock {
	s.mu.Lock()
	s.closed = true
	s.timer.Stop()
	s.mu.Unlock()
	return s.list()
}

func (s *lockSet) list() (locks []*Lock) {
	s.startOwnTimers()
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, head := range s.old {
		locks = appendList(locks, head)
	}
	return locks
}
