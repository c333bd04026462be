package requestlock

import (
	"context"
	"errors"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/client"
)

// Waiters that must queue again do so one after the other, so that they keep their order. They are
// requeueStep apart, but all of them together take at most requeueTime. They end up behind the waiters of other proxies.
const (
	requeueStep = 10 * time.Millisecond
	requeueTime = time.Second
)

// retire removes a limiter, together with the others of its configuration. It applies the limits of the
// current configuration to the requests of all earlier ones.
func (u *usage) retire(retired *Limiter) {
	u.mu.Lock()
	defer u.mu.Unlock()
	var before, now []int
	var current []*Limiter
	for _, l := range u.limiters {
		if l == retired || l.isOutdated() {
			before = append(before, l.Limit)
		} else {
			now = append(now, l.Limit)
			current = append(current, l)
		}
	}
	u.limiters = current
	if len(before) == 0 || len(now) == 0 {
		return
	}

	u.requeueWaiters(now)

	// A limit that was there before belongs to another directive, such as that for the readers of a key.
	if strictest := slices.Min(now); !slices.Contains(before, strictest) {
		u.raiseHolders(strictest)
	}
}

// requeueWaiters makes the waiters start over whose limit is not among the current ones. So do those for
// upstreams, because they no longer learn which upstreams exist and are healthy. They stay in their queue.
func (u *usage) requeueWaiters(limits []int) {
	var interrupts []context.CancelCauseFunc
	for h := range u.allHolds {
		if l := h.limiter; h.interrupt != nil && l.isOutdated() && (l.PerUpstream || !slices.Contains(limits, l.Limit)) {
			interrupts = append(interrupts, h.interrupt)
		}
	}

	for i, interrupt := range interrupts {
		step := min(requeueStep, requeueTime/time.Duration(len(interrupts)))
		time.AfterFunc(time.Duration(i)*step, func() { interrupt(errReloaded) })
	}
}

// raiseHolders makes the running requests tolerate a higher limit, because the strictest holder of a
// key decides. A writer never becomes a reader, though.
func (u *usage) raiseHolders(limit int) {
	for h := range u.allHolds {
		old := h.limiter.Limit
		if h.lock != nil && h.limiter.isOutdated() && old < limit && (old > 1 || limit != client.Unlimited) {
			go raise(h.lock, limit)
		}
	}
}

func raise(lock *client.Lock, limit int) {
	err := client.ErrUnavailable
	for isOutage(err) && lock.Held() {
		err = lock.RaiseLimit(lock.Context(), limit)
	}
	if err != nil && lock.Held() && !errors.Is(err, client.ErrClosed) {
		warn("the higher limit applies only when a running request has ended", zap.Error(err))
	}
}
