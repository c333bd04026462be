package requestlock

import (
	"context"
	"slices"
	"sort"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/lockcore"
)

// returnPatience is how long a free upstream waits for a request that is starting over, perhaps through a slow
// login. Later requests then pass it until it is back.
const returnPatience = lockcore.OfferTime / 2

// queue has requests that wait in this process, in order of arrival. usage.mu guards it and its waiters.
type queue []*waiter

// waiter is a request in a queue. The fields after woken serve the wait for an upstream.
type waiter struct {
	hold   *hold
	woken  chan struct{}
	choice *choice
	// usable has the keys that the request could use when it last looked.
	usable []string
	// looked is when the lookup for choice began. It is zero until the request has looked again while it waits.
	looked time.Time
	// requeued reports whether a retry, a reload or a time without upstreams may have put the request too far back
	// at the server.
	requeued bool
	// refreshed is nil unless a place or a later waiter awaits a current choice. It is closed when that is there.
	refreshed chan struct{}
	// places has more than one element only after the list of upstreams has grown, because the server has one
	// queue for each list. It then counts the request twice, and the order holds only within each proxy.
	places []*place
	// inherited reports whether the places come from another request, and so time out at its deadline.
	inherited bool
	// lock or err is the answer that the request has yet to read.
	lock *client.Lock
	err  error
	// awaySince is zero unless the request is starting over.
	awaySince time.Time
}

func (q *queue) add(h *hold) *waiter {
	w := &waiter{hold: h, woken: make(chan struct{}, 1)}
	i := sort.Search(len(*q), func(i int) bool { return (*q)[i].hold.arrived.After(h.arrived) })
	*q = slices.Insert(*q, i, w)
	return w
}

func (q *queue) remove(w *waiter) {
	*q = slices.DeleteFunc(*q, func(other *waiter) bool { return other == w })
}

func (q *queue) wakeFirst() {
	if len(*q) > 0 {
		(*q)[0].wake()
	}
}

func (w *waiter) wake() {
	select {
	case w.woken <- struct{}{}:
	default:
	}
}

// isOutdated reports whether the request must start over before it can use an upstream.
func (w *waiter) isOutdated() bool { return w.choice.limiter.isOutdated() }

// isExpected reports whether a free upstream still waits for the request to start over.
func (w *waiter) isExpected() bool {
	return w.isOutdated() && (w.awaySince.IsZero() || time.Since(w.awaySince) < returnPatience)
}

// mayTake reports whether the request may have the upstream that a later one has won. Another reverse_proxy has its
// own upstreams and health, so its grant only makes up for a lost place. The note of a grant cannot change, so grants
// and places pass only between requests with the same note.
func (w *waiter) mayTake(key string, winner *waiter) bool {
	switch c := w.choice; {
	case c.limiter != winner.choice.limiter, w.hold.note != winner.hold.note:
		return false
	case c.proxy == winner.choice.proxy:
		return c.suits(key)
	}
	return (w.requeued || w.inherited) && slices.Contains(w.usable, key)
}

// enqueue puts the request into the queue for upstreams, or updates its waiter. The caller holds usage.mu.
func (h *hold) enqueue() *waiter {
	if h.waiter == nil {
		h.waiter = h.line.forUpstream.add(h)
		h.waiter.requeued = h.hadPlace
	}
	w := h.waiter
	w.hold, w.choice, w.awaySince = h, h.upstreams.choice, time.Time{}
	w.endRefresh()
	return w
}

// dequeue undoes enqueue. The caller holds usage.mu.
func (h *hold) dequeue() {
	w := h.waiter
	h.waiter = nil
	w.cancelPlaces()
	w.endRefresh()
	w.hold.line.forUpstream.remove(w)
	h.usage.dropIfEmpty(w.hold.line)
}

// leaveQueue takes the request out of the queue for upstreams, if it is there. h may be nil.
func (h *hold) leaveQueue() {
	if h != nil && h.waiter != nil {
		w := h.waiter
		h.change(func() {
			h.dequeue()
			// An upstream may have returned, and the next wait could end before its next look.
			if q := w.hold.line.forUpstream; len(q) > 0 && len(q[0].usable) == 0 {
				q.wakeFirst()
			}
		})
		h.releaseUnread(w)
	}
}

// stepAside keeps the request's turn while it starts over. It keeps no slot, because that may take long.
func (h *hold) stepAside() {
	h.change(func() {
		w := h.enqueue()
		w.awaySince, w.requeued = time.Now(), true
	})
	h.releaseUnread(h.waiter)
	h.release()
}

func (h *hold) releaseUnread(w *waiter) {
	var lock *client.Lock
	h.change(func() { lock, w.lock = w.lock, nil })
	if lock != nil {
		h.client.release(lock)
	}
}

// mustQueue reports whether a try could overtake a waiter of which the server does not know.
func (h *hold) mustQueue() bool {
	h.usage.mu.Lock()
	defer h.usage.mu.Unlock()
	if len(h.line.forUpstream) == 0 {
		return false
	}

	first := h.line.forUpstream[0]
	lacksPlace := first.choice.proxy == h.upstreams.choice.proxy && len(first.places) == 0 && first.lock == nil
	return h.waiter != nil || lacksPlace || first.isExpected()
}

// queueForUpstream waits for a free upstream. While all are down, the request has no place at the server, because
// other proxies may still reach them.
func (h *hold) queueForUpstream(ctx context.Context, deadline time.Time) (*client.Lock, error) {
	u := h.upstreams
	var allWereDown bool
	var looked time.Time
	for !h.limiter.isOutdated() {
		usable := u.choice.usable()
		hasReturned := allWereDown && len(usable) > 0
		if hasReturned {
			h.shareNewAddresses(deadline)
		}
		left := time.Until(deadline)

		h.usage.mu.Lock()
		w := h.enqueue()
		lock, err := w.lock, w.err
		w.usable, w.looked = usable, looked
		w.requeued = w.requeued || allWereDown
		if !w.isAnswered() && left > 0 && slices.ContainsFunc(usable, w.lacksPlaceFor) {
			h.addPlace(left)
		}
		hasPlace, inherited := len(w.places) > 0, w.inherited
		h.usage.mu.Unlock()

		var again <-chan time.Time
		switch {
		case lock != nil && !slices.Contains(usable, lock.Key()):
			h.releaseUnread(w) // The upstream has gone meanwhile.
			continue
		case lock != nil, err != nil:
			h.change(h.dequeue)
			return lock, err
		case hasPlace && !inherited: // The server ends the wait, and so counts it as timed out.
		case left > 0 && hasPlace:
			again = time.After(left)
		case left > 0:
			again = time.After(min(left, healthInterval))
		case len(usable) == 0, hasReturned:
			return nil, errNoUpstream
		default:
			return nil, h.heldError()
		}

		allWereDown = !hasPlace // With a usable upstream, the request would have taken a place.
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-w.woken:
		case <-again:
		}

		var answered bool
		h.change(func() { answered = w.isAnswered() })
		timedOut := !hasPlace && time.Until(deadline) <= 0
		if !answered && !timedOut { // Another lookup would only delay the result.
			looked = time.Now()
			u.choice = u.choice.refreshed(u.request)
		}
	}
	return nil, errReloaded
}

func (w *waiter) isAnswered() bool { return w.lock != nil || w.err != nil }
