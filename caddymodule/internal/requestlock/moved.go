package requestlock

import (
	"slices"
	"time"
)

// lookupPatience is how long a request that has found a new upstream waits for the lookups of earlier requests.
const lookupPatience = 500 * time.Millisecond

// shareNewAddresses keeps the queue's order when all upstreams were down, and this request has found one at
// a new address. It lets the earlier waiters look before it goes on, and then wakes the next one. Each must look
// for itself, because a source of upstreams can depend on the request.
func (h *hold) shareNewAddresses(deadline time.Time) {
	h.usage.mu.Lock()
	defer h.usage.mu.Unlock()
	w, q := h.waiter, &h.line.forUpstream
	if w.choice.hasAddressesOf(h.upstreams.choice) {
		return // handOut keeps the order among those that know an address.
	}

	found := time.Now()
	patience := min(lookupPatience, deadline.Sub(found)/2)
	for time.Since(found) < patience {
		earlier := q.unawareBefore(w, found)
		if earlier == nil {
			break
		}
		h.usage.awaitRefresh(earlier, patience-time.Since(found))
	}

	if later := q.unawareAfter(w, found); later != nil {
		later.wake()
	}
}

// unawareBefore returns the nearest earlier waiter for w's pool that is unaware, or nil.
func (q *queue) unawareBefore(w *waiter, found time.Time) *waiter {
	for _, other := range slices.Backward((*q)[:slices.Index(*q, w)]) {
		if other.isUnaware(found) && other.choice.resembles(w.choice) {
			return other
		}
	}
	return nil
}

// unawareAfter returns the nearest later waiter for w's pool that is unaware, or nil.
func (q *queue) unawareAfter(w *waiter, found time.Time) *waiter {
	for _, other := range (*q)[slices.Index(*q, w)+1:] {
		if other.isUnaware(found) && other.choice.resembles(w.choice) {
			return other
		}
	}
	return nil
}

// isUnaware reports whether the request lacks a dynamic upstream, and has not looked since another found one.
func (w *waiter) isUnaware(found time.Time) bool {
	return len(w.usable) == 0 && w.looked.Before(found) && w.choice.isDynamic() && !w.isOutdated()
}
