package requestlock

import (
	"container/list"
	"context"
	"errors"
	"net/http"
	"net/url"
	"time"

	"github.com/caddylock/caddylock/client"
)

// hold is a request's slot at the key of one limiter, or its wait for one.
type hold struct {
	// These fields do not change once the hold has entered its usage. line is nil until then.
	usage   *usage
	line    *line
	element *list.Element
	request Request
	arrived time.Time
	// note goes with each acquire, unless it is empty.
	note string

	// Only the request's goroutine uses these fields.
	client *sharedClient
	key    string
	// waited is the time spent acquiring. It may grow up to mayWaitFor.
	waited, mayWaitFor time.Duration
	// hadPlace exempts the request from max_queue, because it queues again through no fault of its own.
	hadPlace bool
	outcome  string
	// url is the one from which placeholders read the path.
	url *url.URL
	// upstreams is set with [Settings.PerUpstream], and waiter while the request queues for one.
	upstreams *upstreams
	waiter    *waiter

	// The request's goroutine changes these fields under usage.mu, under which others read them.
	limiter *Limiter
	visit   *visit
	// lock is nil while the key is not held.
	lock *client.Lock
	// running is set while the request counts against the limit, with a lock or without. It began to at
	// since. upstream is the key of its upstream, or "".
	running  bool
	since    time.Time
	upstream string
	// interrupt is set while the request waits, and ends the wait.
	interrupt context.CancelCauseFunc
}

// newHold adds a hold to the visit, which calls exit in the end.
func (v *visit) newHold(l *Limiter, key string, r *http.Request) *hold {
	h := &hold{usage: l.usage, limiter: l, visit: v, key: key, url: r.URL, request: describe(r), arrived: time.Now(), mayWaitFor: l.Wait}
	h.note = l.noteOf(r)
	v.holds = append(v.holds, h)
	v.resumeWait(h)
	return h
}

// change runs f under the mutex that guards the hold.
func (h *hold) change(f func()) {
	h.usage.mu.Lock()
	defer h.usage.mu.Unlock()
	f()
}

func (h *hold) mayWait() bool { return h.waited < h.mayWaitFor }

// enter counts the request, and opens its client.
func (h *hold) enter() error {
	if err := h.usage.add(h); err != nil {
		return err
	}

	h.client = join(h.limiter.servers)
	return h.client.open(h.limiter.Node)
}

// exit counts the outcome, releases the key and undoes enter.
func (h *hold) exit() {
	h.countOutcome()
	h.leaveQueue()
	if h.line == nil {
		return
	}

	h.release()
	h.usage.remove(h)

	l := h.limiter
	if l.isOutdated() {
		go leave(l.servers) // Closing the client must not delay the last answer.
	} else {
		leave(l.servers)
	}
}

// release frees the request's slot, if it has one.
func (h *hold) release() {
	lock := h.lock
	h.change(func() {
		h.lock = nil
		h.line.stopRunning(h)
	})

	if lock != nil {
		h.client.release(lock)
	}
}

// shortenKey hashes the values in the key if err says that the server has a lower max_key_bytes. It
// reports whether it did.
func (h *hold) shortenKey(r *http.Request, err error) bool {
	if !errors.Is(err, client.CodeBadKey) || !h.limiter.Key.Varies() {
		return false
	}

	key, err := h.limiter.keyOf(r, h.url, true)
	if err == nil {
		h.key = key
	}
	return err == nil
}

// holdKey is the context key of a function that returns the hold that has the lock of an acquire, or nil.
type holdKey struct{}

// reportLoss is the hook of every client. It costs much less than watching each lock's context.
func reportLoss(ctx context.Context, event client.Event) {
	if event.Kind != client.EventHold || !errors.Is(event.Err, client.ErrLost) {
		return
	}
	if holder, ok := ctx.Value(holdKey{}).(func() *hold); ok && holder() != nil {
		holder().noteLoss(event.Token, event.Err)
	}
}

// noteLoss aborts the visit if it relies on the lost token. A request that could begin without a server
// may also go on without one.
func (h *hold) noteLoss(token uint64, err error) {
	h.usage.mu.Lock()
	defer h.usage.mu.Unlock()
	if h.lock == nil || h.lock.Token() != token {
		return
	}

	lost, _ := errors.AsType[*client.LostError](err)
	unanswered := lost != nil && errors.Is(lost.Reason, client.ErrLeaseOver) && !errors.Is(lost.Cause, client.ErrRefused)
	if !h.limiter.Pass || !unanswered {
		h.visit.response.abort(err)
	}
}
