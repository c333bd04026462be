package requestlock

import (
	"context"
	"errors"
	"math"
	"slices"
	"time"
)

// line counts the requests for one key in this process, and enforces [Settings.FallbackLimit]. The
// mutex of its usage guards it.
type line struct {
	key   string
	holds map[*hold]struct{}
	// running counts the holds that have a slot.
	running int64
	// runningAt counts them by hold.upstream.
	runningAt map[string]int
	// changed is when a request last began to run, or else when the line was made.
	changed time.Time
	// stopped has the requests that wait for running ones to end.
	stopped queue
	// forUpstream has the requests that wait for an upstream. The server decides which proxy gets a free one, and
	// the proxy gives it to its oldest waiter. So neither a reload nor a retry changes the order of its requests,
	// unless their notes differ.
	forUpstream queue
}

// waiting counts the requests without a slot.
func (l *line) waiting() int64 { return int64(len(l.holds)) - l.running }

// queued counts the waiting requests whose try has failed.
func (l *line) queued() (count int) {
	for h := range l.holds {
		if h.interrupt != nil {
			count++
		}
	}
	return count
}

var errOutageOver = errors.New("a lock server answers again")

// run counts the request as running, as soon as this process has room for it. Even a request with a
// lock may have to wait, because the server does not know of those that began during an outage.
func (h *hold) run(ctx context.Context, deadline time.Time, outageOver <-chan struct{}) error {
	if h.tryToRun() {
		return nil
	}

	var w *waiter
	h.change(func() { w = h.line.stopped.add(h) })
	defer h.change(func() {
		h.line.stopped.remove(w)
		h.line.stopped.wakeFirst()
	})
	timeout := time.NewTimer(time.Until(deadline))
	defer timeout.Stop()
	for !h.tryToRun() {
		var recheck <-chan time.Time
		if h.upstreams != nil {
			recheck = time.After(healthInterval)
		}

		select {
		case <-w.woken:
		case <-recheck:
		case <-outageOver:
			return errOutageOver
		case <-timeout.C:
			return h.heldError()
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// tryToRun counts the request as running if there is room and it is its turn, and reports whether it did.
func (h *hold) tryToRun() bool {
	choices := h.upstreamChoices()
	if len(choices) == 0 {
		return false
	}

	h.usage.mu.Lock()
	defer h.usage.mu.Unlock()
	l := h.line
	upstream := slices.MinFunc(choices, func(a, b string) int { return l.runningAt[a] - l.runningAt[b] })
	overtakes := h.lock == nil && h.limiter.FallbackLimit > 0 && len(l.stopped) > 0 && l.stopped[0].hold != h
	if overtakes || l.runningAt[upstream] >= h.localLimit() {
		return false
	}

	h.running = true
	h.upstream = upstream
	h.since = time.Now()
	l.changed = h.since
	l.running++
	l.runningAt[upstream]++
	return true
}

func (h *hold) localLimit() int {
	switch {
	case h.limiter.FallbackLimit == 0:
		return math.MaxInt
	case h.lock == nil:
		return h.limiter.FallbackLimit
	}
	return h.limiter.Limit
}

// stopRunning undoes tryToRun, if that has succeeded.
func (l *line) stopRunning(h *hold) {
	if !h.running {
		return
	}

	h.running = false
	l.running--
	l.runningAt[h.upstream]--
	if l.runningAt[h.upstream] == 0 {
		delete(l.runningAt, h.upstream)
	}
	l.stopped.wakeFirst()
}
