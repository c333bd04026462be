package load

import (
	"context"
	"errors"
	"sync"

	"github.com/caddylock/caddylock/client"
)

// sweepers is the number of keys that a sweep frees at a time.
const sweepers = 64

// sweep frees the keys of the finished segments that have the given prefixes. It continues for up
// to drainTimeout, even if ctx ends.
func sweep(ctx context.Context, locks *client.Client, w Workload, prefixes ...string) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), drainTimeout)
	defer cancel()
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	keys := w.Connections * w.InFlight
	if w.Contended {
		keys = max(w.Keys, 1)
	}
	var workers sync.WaitGroup
	for first := range sweepers {
		workers.Go(func() {
			for i := first; i < keys*len(prefixes); i += sweepers {
				key := newKey(prefixes[i/keys], i%keys/w.InFlight, i%w.InFlight)
				if err := free(ctx, locks, string(key)); err != nil {
					fail(err)
					return
				}
			}
		})
	}
	workers.Wait()
	return context.Cause(ctx)
}

// free releases key until it has no holder. It must ask for the token, because a grant's reply or a
// release may have been lost with the node.
func free(ctx context.Context, locks *client.Client, key string) error {
	for {
		status, err := locks.Query(ctx, key)
		if err != nil || status.Token == 0 {
			return err
		}
		if err := locks.Release(ctx, key, status.Token); err != nil && !errors.Is(err, client.ErrNotHeld) {
			return err
		}
	}
}
