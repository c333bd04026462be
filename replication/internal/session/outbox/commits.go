package outbox

import (
	"slices"
	"sync"
)

// commitQueue has the outboxes whose replies wait for the disk. One goroutine waits for all of them,
// because a goroutine for each would cost twice as much as the requests.
type commitQueue struct {
	mu sync.Mutex
	// waiting is in the order of arrival. The queue holds their write locks.
	waiting []*Outbox
	running bool
	// errand is commitAsErrand, and ready is the buffer for remove. They save two allocations for each write.
	errand func()
	ready  []*Outbox
}

// awaitDisk writes the taken replies of an outbox once the journal has their decisions.
func (s *Shared) awaitDisk(o *Outbox) {
	q := &s.commits
	if !q.add(o) {
		return
	}

	if q.errand == nil {
		q.errand = s.commitAsErrand
	}
	if !o.socket.Offer(q.errand, s.Journal.CommitTime()) {
		s.Env.Go(s.runCommits)
	}
}

// commitAsErrand waits for one write only, so that a busy queue cannot keep the event loop.
func (s *Shared) commitAsErrand() {
	if s.commitUpTo(s.commits.first()); s.commits.first() != nil {
		s.Env.Go(s.runCommits)
	}
}

func (s *Shared) runCommits() {
	for first := s.commits.first(); first != nil; first = s.commits.first() {
		s.commitUpTo(first)
	}
}

// commitUpTo waits for the write that an outbox needs, and sends all replies that it covers.
func (s *Shared) commitUpTo(first *Outbox) {
	s.Journal.CommitUpTo(first.taken.write)
	s.commits.send(func(o *Outbox) bool { return o == first || s.Journal.Written(o.taken.write) })
}

func (s *Shared) lacksSync(write uint64) bool { return write != 0 && !s.Journal.Synced(write) }

// awaitSync is like awaitDisk for replies that wait for a sync. It leaves no errand to the event loop, whose other
// connections do not depend on that sync.
func (s *Shared) awaitSync(o *Outbox) {
	if s.syncs.add(o) {
		s.Env.Go(s.runSyncs)
	}
}

func (s *Shared) runSyncs() {
	for first := s.syncs.first(); first != nil; first = s.syncs.first() {
		s.Journal.SyncUpTo(first.taken.sync)
		s.syncs.send(func(o *Outbox) bool { return o == first || s.Journal.Synced(o.taken.sync) })
	}
}

// add queues an outbox, and reports whether the caller must start the queue's goroutine.
func (q *commitQueue) add(o *Outbox) (mustRun bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.waiting = append(q.waiting, o)
	mustRun, q.running = !q.running, true
	return mustRun
}

// send writes the taken replies of the outboxes that are ready.
func (q *commitQueue) send(isReady func(*Outbox) bool) {
	ready := q.remove(isReady)
	for _, o := range ready {
		o.tryWriteTaken()
	}
	clear(ready)
}

// first returns the outbox that has waited longest. If it returns nil, the goroutine must end.
func (q *commitQueue) first() *Outbox {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.running = len(q.waiting) > 0; !q.running {
		return nil
	}
	return q.waiting[0]
}

// remove takes outboxes out of the queue. The result is valid until the next call.
func (q *commitQueue) remove(ready func(*Outbox) bool) []*Outbox {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.ready = q.ready[:0]
	q.waiting = slices.DeleteFunc(q.waiting, func(o *Outbox) bool {
		if !ready(o) {
			return false
		}
		q.ready = append(q.ready, o)
		return true
	})
	return q.ready
}
