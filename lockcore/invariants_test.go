package lockcore

import (
	"strings"
	"testing"
)

// specimen is a valid table with one of everything that Check verifies.
type specimen struct {
	*Table
	// held has the queue q. free has one disconnected waiter.
	held, free *lock
	q          *queue
	// These wait in q.
	first, last, reconnected, disconnected *waiter
}

func newSpecimen(t *testing.T) *specimen {
	s := &specimen{Table: plainTable()}
	ann, bob := dial("ann", "ann"), dial("bob", "bob")
	for _, key := range []string{"held", "free"} {
		s.Acquire(0, ann.acquire(key, 1, 10, 0))
	}
	for _, a := range []*Acquire{bob.acquire("free", 1, 10, 10), bob.acquire("held", 1, 10, 10), bob.acquire("held", 2, 10, 10)} {
		s.Acquire(0, a)
	}
	s.Disconnect(0, bob)
	s.Cancel(0, ann.cancel("free", 1))
	for tag := range uint64(3) {
		s.Acquire(0, bob.acquire("held", tag+2, 10, 10))
	}
	check(t, s)
	s.held, s.free = s.locks.find([]byte("held")), s.locks.find([]byte("free"))
	s.q = s.queue(s.held)
	s.first, s.last, s.reconnected, s.disconnected = s.q.first, s.q.last, s.q.reconnected.first().item, s.q.firstSkipped
	return s
}

// readers adds a key with two readers, and returns its lock and the root of its group.
func (s *specimen) readers() (*lock, *share) {
	for tag := range uint64(2) {
		s.Acquire(0, dial("cat", "cat").share("doc", tag+1, 2))
	}
	l := s.locks.find([]byte("doc"))
	return l, s.group(l)
}

// damages are ways to break a table, each with a part of the error that Check must return.
var damages = []struct {
	want string
	do   func(s *specimen)
}{
	{"locks in pages", func(s *specimen) { s.locks.count++ }},
	{"the locks take", func(s *specimen) { s.locks.bytes++ }},
	{"acquires indexed", func(s *specimen) { s.acquires.set(acquireID{}, s.first) }},
	{"waiters counted", func(s *specimen) { s.waiters++ }},
	{"locks listed as waited for", func(s *specimen) { s.queues = append(s.queues, s.q) }},
	{"reply targets by waiter", func(s *specimen) { clear(s.targets.m) }},
	{"is not found", func(s *specimen) { s.key(s.held)[0]++ }},
	{"misplaced", func(s *specimen) { s.leases.heap[0].at++ }},
	{"not those of its holders", func(s *specimen) { s.locks.pages[1].leased.add(s.free.slot()) }},
	{"a lease will not end", func(s *specimen) { s.Acquire(0, anonymous().acquire("k", 0, 20, 0)); s.locks.pages[1].ends[2] = 1 }},
	{"2 leases, 1 held", func(s *specimen) { s.holders++ }},
	{"no owner or lease", func(s *specimen) { s.held.lease = 0 }},
	{"neither held nor waited for", func(s *specimen) { s.addLock(nil, s.locks.sum(nil)) }},
	{"is not listed as waited for", func(s *specimen) { s.q.lock = s.free }},
	{"empty queue", func(s *specimen) { *s.q = queue{lock: s.held} }},
	{"no-stall", func(s *specimen) { s.held.token = 0 }},
	{"out of order", func(s *specimen) { s.last.arrival = s.first.arrival }},
	{"is not the last", func(s *specimen) { s.q.last = s.first }},
	{"queued twice", func(s *specimen) { s.first.reconnectedPlace = 0 }},
	{"wrong place", func(s *specimen) { s.reconnected.reconnectedPlace++ }},
	{"wrong about its connections", func(s *specimen) { s.disconnected.targets = s.first.targets }},
	{"miscounts its waiters", func(s *specimen) { s.q.skipped++ }},
	{"wrong about its connections", func(s *specimen) { s.first.targets = nil }},
	{"wrong queue", func(s *specimen) { s.first.lock = s.free.id }},
	{"is not indexed", func(s *specimen) { s.first.tag = 99 }},
	{"will not end", func(s *specimen) { s.first.place = s.last.place }},
	{"will not end", func(s *specimen) { s.first.waitEnd++ }},
	{"belongs to another waiter", func(s *specimen) { s.first.targets.waiter = s.last }},
	{"mislinked", func(s *specimen) { s.first.targets.prevOfConn = nil }},
	{"miscounts the locks", func(s *specimen) { s.locks.pages[1].owned[0]++ }},
	{"owner of no lock", func(s *specimen) { s.locks.pages[1].owners = append(s.locks.pages[1].owners, &Owner{}) }},
	{"2 pages scheduled", func(s *specimen) { s.leases.heap = append(s.leases.heap, s.leases.heap[0]) }},
	{"greatest token", func(s *specimen) { l, _ := s.readers(); l.token-- }},
	{"one tolerates 1", func(s *specimen) { _, g := s.readers(); g.limit = 1 }},
	{"differs from its slot", func(s *specimen) { _, g := s.readers(); g.slot.token++ }},
	{"differs from its slot", func(s *specimen) { _, g := s.readers(); g.end++ }},
	{"wrong summary", func(s *specimen) { _, g := s.readers(); g.latest++ }},
	{"a holder of", func(s *specimen) { s.readers(); clear(s.sharedAcquires.m) }},
	{"shared waiters", func(s *specimen) { s.sharedWaiters++ }},
	{"wait deadlines", func(s *specimen) { s.first.waitEnd = Never }},
}

// Tests at every level rely on Check, so each of its checks must be able to fail.
func TestCheckReportsADamagedTable(t *testing.T) {
	t.Parallel()
	for _, damage := range damages {
		s := newSpecimen(t)
		damage.do(s)
		if err := s.Check(); err == nil || !strings.Contains(err.Error(), damage.want) {
			t.Errorf("got %v, want an error with %q", err, damage.want)
		}
	}
}
