package handshake

import (
	"container/list"
	"runtime"
	"sync"
)

// Queue lets GOMAXPROCS turns run at once, the newest request first. That is usually one for each core,
// but a server with an event loop raises it to two on a single core. The zero value is ready to use. A
// Queue and its turns are safe for concurrent use.
type Queue struct {
	mu      sync.Mutex
	running int
	// waiting has the turns that have not begun, the newest at the back. The limit on pending connections
	// bounds its length.
	waiting list.List
}

// Turn is a handshake's place in a Queue, and then its right to compute.
type Turn struct {
	queue *Queue
	// begun is closed when the turn begins.
	begun chan struct{}

	// Guarded by queue.mu:
	place   *list.Element // nil unless the turn waits
	running bool
}

// Join returns a new turn, which has already begun if there is room for it. The caller must end it.
func (q *Queue) Join() (t *Turn, begun bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	t = &Turn{queue: q, begun: make(chan struct{})}
	t.place = q.waiting.PushBack(t)
	q.beginTurns()
	return t, t.running
}

// End gives up the turn or its place in the queue. Later calls do nothing.
func (t *Turn) End() {
	q := t.queue
	q.mu.Lock()
	defer q.mu.Unlock()
	switch {
	case t.running:
		t.running = false
		q.running--
		q.beginTurns()
	case t.place != nil:
		q.waiting.Remove(t.place)
		t.place = nil
	}
}

// beginTurns begins as many waiting turns as there is room for. It reads GOMAXPROCS each time, because a
// start or a reload can raise it for the event loop. The caller holds mu.
func (q *Queue) beginTurns() {
	for q.waiting.Len() > 0 && q.running < runtime.GOMAXPROCS(0) {
		t := q.waiting.Remove(q.waiting.Back()).(*Turn)
		t.place, t.running = nil, true
		q.running++
		close(t.begun)
	}
}

// Counts returns the number of turns that run, and the number that wait.
func (q *Queue) Counts() (running, waiting int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.running, q.waiting.Len()
}
