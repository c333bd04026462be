package requestlock

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/caddylock/caddylock/caddymodule/internal/requestkey"
	"github.com/caddylock/caddylock/client"
)

var errQueueFull = errors.New("the queue is full (max_queue)")

// hold is a request's claim on the key of one limiter.
type hold struct {
	limiter *Limiter
	client  *sharedClient
	key     string
	// waited is the time spent acquiring, which counts against the limiter's wait.
	waited time.Duration
	// lock is nil while the key is not held.
	lock *client.Lock
}

// compare defines the order in which requests wait for keys. Keys made from requests come first, so
// that a request does not hold a slot that all callers share while it waits for its own caller.
func compare(a, b *hold) int {
	if a.key == b.key {
		return strings.Compare(a.limiter.Servers.Addrs, b.limiter.Servers.Addrs)
	}
	return cmp.Or(a.rank()-b.rank(), strings.Compare(a.key, b.key))
}

// rank is 0 for a key that a request could make, and otherwise 1. A fixed key within the prefix of
// a template has rank 0, because a key with two places in the order would allow a deadlock.
func (h *hold) rank() int {
	covered := h.limiter.Key.Varies()
	if !covered {
		usages.Range(func(_, u any) bool {
			covered = covered || u.(*usage).key.Covers(h.key)
			return !covered
		})
	}
	if covered {
		return 0
	}
	return 1
}

func (h *hold) mayWait() bool { return h.waited < h.limiter.Wait }

// acquire acquires the key within wait. A later loss aborts the visit that ctx carries.
func (h *hold) acquire(ctx context.Context, wait time.Duration) (err error) {
	if h.limiter.isExiting() {
		return errExiting
	}
	ctx, stop := h.limiter.untilExit(ctx)
	defer stop()
	began := time.Now()
	h.lock, err = h.client.acquire(ctx, h.key, h.limiter.Limit, h.limiter.Lease, wait)
	h.waited += time.Since(began)
	if err != nil && h.limiter.isExiting() {
		return errExiting
	}
	return err
}

// abortOnLoss is the hook of every client. It costs much less than watching each lock's context.
func abortOnLoss(ctx context.Context, event client.Event) {
	if event.Kind != client.EventHold || !errors.Is(event.Err, client.ErrLost) {
		return
	}
	if v, ok := ctx.Value(visitKey{}).(*visit); ok {
		v.abort(event.Err)
	}
}

// queue waits for the key for the rest of the limiter's wait. With max_queue it holds a slot of a
// second semaphore meanwhile, which limits the waiters of all processes together.
func (h *hold) queue(ctx context.Context) error {
	if h.limiter.MaxQueue > 0 {
		slot, err := h.takeQueueSlot(ctx)
		if err != nil {
			return err
		}
		defer h.client.release(slot)
	}
	return h.acquire(ctx, h.limiter.Wait-h.waited)
}

// takeQueueSlot never returns [client.CodeBadKey], which would make the request take another key than
// the one that is held.
func (h *hold) takeQueueSlot(ctx context.Context) (*client.Lock, error) {
	l := h.limiter
	ctx = context.WithValue(ctx, visitKey{}, nil) // The loss of this slot does no harm.
	slot, err := h.client.acquire(ctx, h.key+requestkey.QueueSuffix, l.MaxQueue, l.Lease, 0)
	if errors.Is(err, client.CodeBadKey) {
		slot, err = h.client.acquire(ctx, l.Key.ShortQueueKey(h.key), l.MaxQueue, l.Lease, 0)
	}
	switch {
	case errors.Is(err, client.ErrHeld):
		return nil, fmt.Errorf("acquire %q: %w", h.key, errQueueFull)
	case errors.Is(err, client.CodeBadKey):
		return nil, fmt.Errorf("acquire %q: the key of its queue is too long; raise the server's max_key_bytes", h.key)
	}
	return slot, err
}

// release releases the key, if it is held.
func (h *hold) release() {
	if h.lock != nil {
		h.client.release(h.lock)
		h.lock = nil
	}
}
