package requestlock

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/lockcore"
)

// ticketPatience is how long an acquire whose turn has come waits for a request that is starting over.
const ticketPatience = lockcore.OfferTime / 2

// ticket is a request's place in the queue for upstreams. Its acquires run in goroutines of their own, so the
// place outlasts a reload: the request starts over, and takes the ticket along. At its turn, an acquire asks
// the request which upstreams it can use now.
//
// A queue belongs to one list of upstreams. If the list gains one, the request therefore joins the queue of
// the new list as well, and takes the first grant.
type ticket struct {
	ctx    context.Context
	cancel context.CancelFunc
	// holder is told if the lock is lost.
	holder atomic.Pointer[hold]
	// questions takes a channel for the current limits. The request closes that to be asked again.
	questions chan chan map[string]int
	results   chan *acquisition

	// Only the request's goroutine uses these fields.
	pending []*acquisition
	// traded reports whether the acquires come from another request, and so time out at its deadline.
	traded bool
}

// acquisition is one acquire of a ticket. lock and err are set when it is sent to results.
type acquisition struct {
	keys []string
	lock *client.Lock
	err  error
}

func newTicket(h *hold) *ticket {
	t := &ticket{questions: make(chan chan map[string]int), results: make(chan *acquisition)}
	t.holder.Store(h)
	return t
}

// start runs an acquire for keys. If the request has left the queue by then, its lock is released.
func (t *ticket) start(c *sharedClient, keys []string, acquire func(context.Context) (*client.Lock, error)) {
	if t.ctx == nil {
		t.ctx, t.cancel = context.WithCancel(context.WithValue(context.Background(), holdKey{}, t))
	}
	ctx := t.ctx
	a := &acquisition{keys: keys}
	t.pending = append(t.pending, a)

	results := t.results
	go func() {
		a.lock, a.err = acquire(ctx)
		select {
		case results <- a:
		case <-ctx.Done():
			if a.lock != nil {
				c.release(a.lock)
			}
		}
	}()
}

// leave cancels the pending acquires. The ticket can be used again.
func (t *ticket) leave() {
	if t.ctx == nil {
		return
	}
	t.cancel()
	t.ctx = nil
	t.pending = nil
	t.traded = false
	t.results = make(chan *acquisition) // A cancelled acquire may still try the old one.
}

// askLimits returns the request's current limits. If the request stays away, it returns none, which gives up
// the place.
func (t *ticket) askLimits(ctx context.Context) map[string]int {
	ctx, cancel := context.WithTimeout(ctx, ticketPatience)
	defer cancel()
	for {
		answer := make(chan map[string]int, 1)
		select {
		case t.questions <- answer:
		case <-ctx.Done():
			return nil
		}
		if limits, ok := <-answer; ok {
			return limits
		}
	}
}

// covers reports whether some acquire waits for each of the keys.
func (t *ticket) covers(keys []string) bool {
	for _, key := range keys {
		if !slices.ContainsFunc(t.pending, func(a *acquisition) bool { return slices.Contains(a.keys, key) }) {
			return false
		}
	}
	return true
}

func (t *ticket) noteLoss(token uint64, err error) { t.holder.Load().noteLoss(token, err) }

func (h *hold) setTicket(t *ticket) {
	h.ticket = t
	t.holder.Store(h)
}

// takeTicket moves the ticket of a hold from before a reload to h, with its claim and the lock that it may just
// have won.
func (h *hold) takeTicket(old *hold) {
	h.setTicket(old.ticket)
	old.ticket = nil
	h.change(func() { h.claim, old.claim = old.claim, nil })
	if lock := old.lock; lock != nil {
		old.change(func() { old.lock = nil })
		h.ticket.start(old.client, old.upstreams.keys, func(context.Context) (*client.Lock, error) { return lock, nil })
	}
}

// leaveQueue gives up the request's place in the queue for upstreams, if it has one. h may be nil.
func (h *hold) leaveQueue() {
	if h != nil && h.ticket != nil {
		h.ticket.leave()
		h.change(func() { h.usage.endClaim(h.claim) })
	}
}

// queueForUpstream waits for a free upstream. The request keeps its place only if it is interrupted.
func (h *hold) queueForUpstream(ctx context.Context, deadline time.Time) (*client.Lock, error) {
	for {
		t := h.ticket
		if len(t.pending) == 0 {
			if err := h.awaitUsableUpstream(ctx, deadline); err != nil {
				return nil, err
			}
		}
		if len(t.pending) == 0 || !t.covers(h.usableUpstreams()) {
			h.joinQueue(deadline)
		}

		var timeout <-chan time.Time
		if t.traded {
			timeout = time.After(time.Until(deadline))
		}

		select {
		case <-ctx.Done():
			return nil, ctx.Err()

		case <-timeout:
			h.leaveQueue()
			return nil, h.heldError()

		case offer := <-h.trades():
			if h.limiter.isOutdated() {
				close(offer.answer)
				return nil, errReloaded
			}
			if h.accept(offer) {
				h.leaveQueue()
				return offer.lock, nil
			}

		case answer := <-t.questions:
			if h.limiter.isOutdated() {
				close(answer)
				return nil, errReloaded
			}
			h.refreshUpstreams()
			answer <- h.upstreamLimits()

		case a := <-t.results:
			t.pending = slices.DeleteFunc(t.pending, func(other *acquisition) bool { return other == a })
			if a.lock != nil && !slices.Contains(h.usableUpstreams(), a.lock.Key()) {
				h.client.release(a.lock) // The upstream has gone since the question.
				h.hadPlace = true
				continue
			}
			if errors.Is(a.err, errNoUpstream) || (t.traded && errors.Is(a.err, client.ErrHeld)) {
				continue
			}
			if a.lock != nil && h.passOn(ctx, a.lock) {
				continue
			}
			h.leaveQueue()
			return a.lock, a.err
		}
	}
}

// joinQueue starts an acquire for the current list of upstreams.
func (h *hold) joinQueue(deadline time.Time) {
	t, c, keys := h.ticket, h.client, h.upstreams.keys
	options := h.lockOptions(client.WithWait(max(time.Millisecond, time.Until(deadline))))
	if h.limiter.MaxQueue > 0 && !h.hadPlace && len(t.pending) == 0 {
		options = append(options, client.WithMaxQueue(h.limiter.MaxQueue))
	}

	t.start(c, keys, func(ctx context.Context) (*client.Lock, error) {
		return c.acquireUpstream(ctx, keys, func() map[string]int { return t.askLimits(ctx) }, options)
	})
}

// awaitUsableUpstream waits outside the queue while all upstreams are down, because other proxies may still
// reach them. The requests then return one after the other, so that they keep their order.
func (h *hold) awaitUsableUpstream(ctx context.Context, deadline time.Time) error {
	if len(h.usableUpstreams()) > 0 {
		return nil
	}

	h.leaveQueue() // Nobody must wait for its answer to a trade.
	outside := &h.line.outside
	var turn chan struct{}
	h.change(func() { turn = outside.add(h) })
	var headStart time.Duration
	defer func() {
		time.AfterFunc(headStart, func() { h.change(func() { outside.remove(turn) }) })
	}()

	timeout := time.NewTimer(time.Until(deadline))
	defer timeout.Stop()
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-timeout.C:
			return errNoUpstream
		case <-turn:
		case <-time.After(healthInterval):
		}

		h.refreshUpstreams()
		if len(h.usableUpstreams()) == 0 {
			continue
		}

		// An earlier request that waits for other upstreams must not keep this one out.
		var first bool
		h.change(func() {
			ahead := (*outside)[0].hold
			first = ahead == h || ahead.proxy != h.proxy
			headStart = requeueStepFor(len(h.line.holds))
		})
		if first {
			return nil
		}
	}
}
