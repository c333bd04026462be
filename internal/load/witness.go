package load

import (
	"context"
	"errors"
	"fmt"

	"github.com/caddylock/caddylock/client"
)

// witness uses the service as an application does.
type witness struct {
	*client.Client
	prefix string
	keys   int          // the number of keys used so far
	held   *client.Lock // held across interruptions; nil until hold succeeds
}

// acquire locks a new key, so that it never waits for a lock that a failover has left behind.
func (w *witness) acquire(ctx context.Context) (*client.Lock, error) {
	w.keys++
	return w.Acquire(ctx, fmt.Sprintf("%s/witness/%d", w.prefix, w.keys))
}

// call acquires and releases a lock. Losing it is no error, because the service has replied.
func (w *witness) call(ctx context.Context) error {
	lock, err := w.acquire(ctx)
	if err != nil {
		return err
	}
	if err := lock.Release(ctx); !errors.Is(err, client.ErrLost) {
		return err
	}
	return nil
}

// hold acquires the held lock, unless the witness has one.
func (w *witness) hold(ctx context.Context) (err error) {
	if w.held == nil {
		w.held, err = w.acquire(ctx)
	}
	return err
}

// checkHeld finds out whether the held lock still excludes other callers, and drops it if not.
func (w *witness) checkHeld(ctx context.Context) (Fate, error) {
	fate := Lost
	switch second, err := w.TryAcquire(ctx, w.held.Key()); {
	case err == nil:
		if w.held.Err() == nil {
			fate = GrantedTwice
		}
		_ = second.Release(ctx)
	case !errors.Is(err, client.ErrTimeout):
		return Unknown, err
	default:
		if err := w.held.Renew(ctx, client.DefaultLease); err == nil {
			return Kept, nil
		} else if !errors.Is(err, client.ErrLost) {
			return Unknown, err
		}
	}
	_ = w.held.Release(ctx)
	w.held = nil
	return fate, nil
}
