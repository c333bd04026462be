package requestlock

import (
	"context"
	"slices"
	"time"

	"github.com/caddylock/caddylock/client"
)

// A server orders a queue by the arrival of acquires, so a request that queues again can end up behind later
// ones. That happens after a failed connection, and when a reload gives all waiters a new pool at once. Such a
// request therefore has a claim. A later request of this process that wins an upstream then trades tickets with
// it: the earlier request gets the upstream, and the later one gets the other's place, with a claim of its own.
//
// So this process serves its requests in their order, and takes no turn from another proxy.

// claim marks a waiter for upstreams whose place at the server may be too far back.
type claim struct {
	key     string
	arrived time.Time
	trades  chan trade
	// ended is closed when the claim leaves its usage.
	ended chan struct{}
}

// trade offers a ticket, and the lock that it has won, to a request with a claim.
type trade struct {
	limiter *Limiter
	ticket  *ticket
	lock    *client.Lock
	// answer gets the other request's ticket, or nil if it cannot use the lock. It is closed to be asked again.
	answer chan *ticket
}

// addClaim gives the request a claim, unless it has one. The caller holds usage.mu.
func (h *hold) addClaim() {
	u := h.usage
	if slices.Contains(u.claims, h.claim) {
		return
	}

	h.claim = &claim{key: h.line.key, arrived: h.arrived, trades: make(chan trade), ended: make(chan struct{})}
	i, _ := slices.BinarySearchFunc(u.claims, h.arrived, func(c *claim, arrived time.Time) int { return c.arrived.Compare(arrived) })
	u.claims = slices.Insert(u.claims, i, h.claim)
}

// endClaim removes a claim, which may be nil or have ended. The caller holds mu.
func (u *usage) endClaim(c *claim) {
	if i := slices.Index(u.claims, c); i >= 0 {
		u.claims = slices.Delete(u.claims, i, i+1)
		close(c.ended)
	}
}

// earlierClaim returns the oldest claim to the request's key, or nil unless that is older than the request.
func (h *hold) earlierClaim() *claim {
	h.usage.mu.Lock()
	defer h.usage.mu.Unlock()
	for _, c := range h.usage.claims {
		if !c.arrived.Before(h.arrived) {
			break
		}
		if c.key == h.line.key {
			return c
		}
	}
	return nil
}

// trades returns the channel on which later requests offer their locks. It is nil without a claim.
func (h *hold) trades() (trades <-chan trade) {
	h.change(func() {
		if h.claim != nil {
			trades = h.claim.trades
		}
	})
	return trades
}

// passOn gives a lock that the request has won to an earlier request with a claim, and reports whether it did.
// A request that is still starting over after ticketPatience loses its claim.
func (h *hold) passOn(ctx context.Context, lock *client.Lock) bool {
	for earlier := h.earlierClaim(); earlier != nil; earlier = h.earlierClaim() {
		h.change(h.addClaim) // First, because the other request can end, and a third one win, before this one goes on.
		offer := trade{limiter: h.limiter, ticket: h.ticket, lock: lock, answer: make(chan *ticket, 1)}
		select {
		case earlier.trades <- offer:
		case <-earlier.ended:
			continue
		case <-time.After(ticketPatience):
			h.change(func() { h.usage.endClaim(earlier) })
			return false
		case <-ctx.Done():
			return false
		}

		theirs, answered := <-offer.answer
		if !answered {
			continue
		}
		if theirs == nil {
			return false
		}

		h.setTicket(theirs)
		theirs.traded = true
		h.hadPlace = true
		return true
	}
	return false
}

// accept answers a trade, and reports whether the request takes its lock.
func (h *hold) accept(offer trade) bool {
	if offer.limiter != h.limiter || !slices.Contains(h.usableUpstreams(), offer.lock.Key()) {
		offer.answer <- nil
		return false
	}

	offer.answer <- h.ticket
	h.setTicket(offer.ticket)
	return true
}
