package lockcore

import (
	"cmp"
	"slices"
)

// queue holds the waiters for one key, in four groups.
type queue struct {
	// Waiters that were never skipped form a list in order of arrival, so that adding one and
	// granting to the first take O(1).
	first, last *waiter
	linked      int

	// Skipped waiters reconnect in any order, and after a failover all at once, so they form a heap.
	// It is ordered by arrival, with every instant set to 0.
	reconnected deadlines[*waiter]

	// Skipped waiters form a separate, unordered list, so that skipping them costs nothing.
	firstSkipped *waiter
	skipped      int

	// Waiters to which a place is promised stand beside the line. Their heap has the strictest limit on top.
	offers deadlines[offer]

	// places counts the waiters by identity. It is nil until the queue is nearly full.
	places map[string]int

	// hadCandidate reports whether a candidate has ever waited here. Only then must a count visit the waiters.
	hadCandidate bool

	lock *lock
}

// inLine returns the number of waiters that no later acquire may pass. They are connected or awaited.
func (q *queue) inLine() int { return q.linked + len(q.reconnected.heap) }

func (q *queue) size() int { return q.inLine() + q.skipped + len(q.offers.heap) }

// front returns the first waiter in line, or nil.
func (q *queue) front() *waiter {
	resumed := q.reconnected.first()
	if resumed == nil || q.first != nil && q.first.arrival < resumed.seq {
		return q.first
	}
	return resumed.item
}

// append adds a waiter that arrived after all others.
func (q *queue) append(w *waiter) {
	w.prev, w.next = q.last, nil
	if q.last != nil {
		q.last.next = w
	} else {
		q.first = w
	}
	q.last = w
	q.linked++
}

// skip takes a waiter out of the line. The caller sets its graceEnd.
func (q *queue) skip(w *waiter) {
	q.remove(w)
	q.addSkipped(w)
}

func (q *queue) addSkipped(w *waiter) {
	w.prev, w.next, w.reconnectedPlace = nil, q.firstSkipped, outOfLine
	if w.next != nil {
		w.next.prev = w
	}
	q.firstSkipped = w
	q.skipped++
}

// promise moves a waiter from the line to the offers.
func (q *queue) promise(w *waiter, members []*Member) {
	q.remove(w)
	q.offers.set(offer{w, members}, unplaced, Instant(w.limit), w.arrival)
}

// hasOffer reports whether a place is promised to the waiter.
func (q *queue) hasOffer(w *waiter) bool {
	place := int(w.reconnectedPlace)
	return place >= 0 && place < len(q.offers.heap) && q.offers.heap[place].item.waiter == w
}

// putInLine returns a waiter to its original place in the line, if it is skipped or has an offer.
func (q *queue) putInLine(w *waiter) {
	if w.skipped() || q.hasOffer(w) {
		q.remove(w)
		q.reconnected.set(w, unplaced, 0, w.arrival)
	}
}

func (q *queue) remove(w *waiter) {
	switch {
	case w.skipped():
		q.removeSkipped(w)
	case q.hasOffer(w):
		q.offers.remove(w.reconnectedPlace)
	default:
		q.removeFromLine(w)
	}
}

func (q *queue) removeFromLine(w *waiter) {
	if w.reconnectedPlace != unplaced {
		q.reconnected.remove(w.reconnectedPlace)
		return
	}
	if q.last == w {
		q.last = w.prev
	}
	w.unlink(&q.first)
	q.linked--
}

func (q *queue) removeSkipped(w *waiter) {
	w.unlink(&q.firstSkipped)
	q.skipped--
}

func (w *waiter) unlink(first **waiter) {
	if w.prev != nil {
		w.prev.next = w.next
	} else {
		*first = w.next
	}
	if w.next != nil {
		w.next.prev = w.prev
	}
	w.prev, w.next = nil, nil
}

// inOrder returns all waiters, connected or not, in order of arrival.
func (q *queue) inOrder() []*waiter { return q.head(q.size()) }

// head is like inOrder but returns only the first n.
func (q *queue) head(n int) []*waiter {
	all := make([]*waiter, 0, min(n, q.linked)+len(q.reconnected.heap)+q.skipped)
	for w := q.first; w != nil && len(all) < n; w = w.next {
		all = append(all, w)
	}
	for _, resumed := range q.reconnected.heap {
		all = append(all, resumed.item)
	}
	for _, offered := range q.offers.heap {
		all = append(all, offered.item.waiter)
	}
	for w := q.firstSkipped; w != nil; w = w.next {
		all = append(all, w)
	}
	slices.SortFunc(all, byArrival)
	return all[:min(n, len(all))]
}

func byArrival(a, b *waiter) int { return cmp.Compare(a.arrival, b.arrival) }

// since returns when the oldest waiter was queued.
func (q *queue) since() Instant {
	first := Never
	if w := q.front(); w != nil {
		first = w.queued
	}
	for w := q.firstSkipped; w != nil; w = w.next {
		first = min(first, w.queued)
	}
	for _, offered := range q.offers.heap {
		first = min(first, offered.item.queued)
	}
	return first
}

// count returns the number of waiters that match, and when the oldest of them was queued.
func (q *queue) count(matches func(*waiter) bool) (waiters int, since Instant) {
	since = Never
	see := func(w *waiter) {
		if matches(w) {
			waiters, since = waiters+1, min(since, w.queued)
		}
	}
	for w := q.first; w != nil; w = w.next {
		see(w)
	}
	for _, resumed := range q.reconnected.heap {
		see(resumed.item)
	}
	for w := q.firstSkipped; w != nil; w = w.next {
		see(w)
	}
	for _, offered := range q.offers.heap {
		see(offered.item.waiter)
	}
	return waiters, since
}

// addQueue gives the lock an empty queue.
func (t *Table) addQueue(l *lock) {
	q := t.freeQueues.get()
	q.lock, q.reconnected.moved = l, (*waiter).setReconnectedPlace
	q.offers.moved = offer.setReconnectedPlace
	l.queue = int32(len(t.queues)) //nolint:gosec // the number of keys fits an int32
	t.queues = append(t.queues, q)
}

// dropQueue removes the lock's empty queue.
func (t *Table) dropQueue(l *lock) {
	last := len(t.queues) - 1
	dropped, moved := t.queues[l.queue], t.queues[last]
	t.queues[l.queue], moved.lock.queue = moved, l.queue
	t.queues[last] = nil
	t.queues = t.queues[:last]
	if cap(t.queues) > minHeap && last < cap(t.queues)/4 {
		t.queues = append(make([]*queue, 0, cap(t.queues)/2), t.queues...)
	}
	t.freeQueues.put(dropped)
	l.queue = unplaced
}
