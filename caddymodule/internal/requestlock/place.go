package requestlock

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/caddylock/caddylock/client"
)

// place is one acquire that waits for an upstream at the server. It runs in a goroutine of its own, so it outlasts
// a reload, and can pass from one waiter to another.
type place struct {
	keys   []string
	cancel context.CancelFunc
	// owner is nil once the place is cancelled. usage.mu guards it.
	owner *waiter
	// holder is the request that has got the lock.
	holder atomic.Pointer[hold]
}

func (w *waiter) cancelPlaces() {
	for _, p := range w.places {
		p.owner = nil
		p.cancel()
	}
	w.places = nil
}

func (w *waiter) lacksPlaceFor(key string) bool {
	return !slices.ContainsFunc(w.places, func(p *place) bool { return slices.Contains(p.keys, key) })
}

// addPlace starts an acquire for the request's current list of upstreams. wait is positive. The caller
// holds usage.mu.
func (h *hold) addPlace(wait time.Duration) {
	u, c, w := h.usage, h.client, h.waiter
	options := h.lockOptions(client.WithWait(wait))
	if h.limiter.MaxQueue > 0 && !h.hadPlace {
		options = append(options, client.WithMaxQueue(h.limiter.MaxQueue))
	}
	h.hadPlace = true

	ctx, cancel := context.WithCancel(context.Background())
	p := &place{keys: w.choice.keysOf(w.choice.addrs), cancel: cancel, owner: w}
	w.places = append(w.places, p)
	go func() {
		defer cancel()
		limits := func() map[string]int { return u.limitsAt(p) }
		lock, err := c.acquireUpstream(context.WithValue(ctx, holdKey{}, p.holder.Load), p.keys, limits, options)
		if err != nil {
			u.endPlace(p, err)
		} else if !u.handOut(p, lock) {
			c.release(lock)
			u.endPlace(p, errNoUpstream)
		}
	}()
}

// limitsAt returns the current limits of a place's owner. If that stays away, it returns none, which ends the place.
func (u *usage) limitsAt(p *place) map[string]int {
	u.mu.Lock()
	// Without a refresh, the place could win an upstream that has left the list, and its owner would queue again.
	u.awaitRefresh(p.owner, returnPatience)
	for p.owner != nil && p.owner.isExpected() {
		u.awaitReturn(p.owner)
	}
	if p.owner == nil || p.owner.isOutdated() {
		u.mu.Unlock()
		return nil
	}

	current := p.owner.choice
	if !current.isDynamic() { // Otherwise it has just looked.
		p.owner.wake() // It looks for upstreams that the place does not name.
	}
	u.mu.Unlock()
	return current.limits()
}

// awaitRefresh gives a request a moment to look up its dynamic upstreams. w may be nil. The caller holds mu,
// which is unlocked meanwhile.
func (u *usage) awaitRefresh(w *waiter, patience time.Duration) {
	if w == nil || w.isOutdated() || !w.choice.isDynamic() {
		return
	}
	if w.refreshed == nil {
		w.refreshed = make(chan struct{})
	}
	refreshed := w.refreshed
	w.wake()

	u.mu.Unlock()
	select {
	case <-refreshed:
	case <-time.After(patience):
	}
	u.mu.Lock()
}

func (w *waiter) endRefresh() {
	if w.refreshed != nil {
		close(w.refreshed)
		w.refreshed = nil
	}
}

// awaitReturn gives a request a moment to start over. The caller holds mu, which is unlocked meanwhile.
func (u *usage) awaitReturn(w *waiter) {
	w.awaySince = cmp.Or(w.awaySince, time.Now())
	w.wake() // It may not have noticed the reload yet.
	u.mu.Unlock()
	time.Sleep(requeueStep)
	u.mu.Lock()
}

// endPlace removes a place that has won nothing. Its owner takes another, unless err ends its wait.
func (u *usage) endPlace(p *place, err error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	w := p.owner
	if w == nil {
		return
	}

	w.places = slices.DeleteFunc(w.places, func(other *place) bool { return other == p })
	othersTimeout := w.inherited && errors.Is(err, client.ErrHeld)
	if !othersTimeout && !errors.Is(err, errNoUpstream) {
		w.err = err
		w.cancelPlaces()
	}
	w.wake()
}

// handOut gives the lock that a place has won to the oldest waiter that can use it, and reports whether there is
// one. The owner of the place gets that waiter's places in return, so this process takes no turn from another.
func (u *usage) handOut(p *place, lock *client.Lock) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	oldest := u.oldestFor(p.owner, lock.Key())
	for oldest != nil && oldest.isOutdated() {
		u.awaitReturn(oldest)
		oldest = u.oldestFor(p.owner, lock.Key())
	}
	if oldest == nil {
		return false
	}

	winner := p.owner
	winner.cancelPlaces()
	if oldest != winner {
		winner.places, oldest.places = oldest.places, nil
		winner.inherited = true
		for _, moved := range winner.places {
			moved.owner = winner
		}
		winner.wake()
	}

	p.holder.Store(oldest.hold)
	oldest.lock = lock
	oldest.wake()
	return true
}

// oldestFor returns the first waiter that can use the upstream that winner has won, or that is expected back from
// starting over. It returns nil if winner is nil or stays away. The caller holds mu.
func (u *usage) oldestFor(winner *waiter, key string) *waiter {
	if winner == nil {
		return nil
	}
	for _, w := range winner.hold.line.forUpstream {
		switch {
		case w.isExpected():
			return w
		case w.isOutdated(), w.isAnswered():
		case w == winner, w.mayTake(key, winner):
			return w
		}
	}
	return nil
}
