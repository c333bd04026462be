package workload

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/caddylock/caddylock/client"
)

// drainTimeout is how long calls in flight may take after the end of a run.
const drainTimeout = 30 * time.Second

// PairFunc acquires a free key and releases it. It is safe for concurrent use.
type PairFunc func(ctx context.Context, key string) error

// ClientPair returns a PairFunc that uses c with the default lock options.
func ClientPair(c *client.Client) PairFunc {
	return func(ctx context.Context, key string) error {
		lock, err := c.Acquire(ctx, key)
		if err != nil {
			return err
		}
		return lock.Release(ctx)
	}
}

// Run calls pair in a loop from the given number of goroutines for d, and returns the number of
// pairs. Each goroutine has its own 16-byte key, makes at least one call, and stops at an error.
func Run(ctx context.Context, pair PairFunc, callers int, d time.Duration) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, d+drainTimeout)
	defer cancel()
	var (
		stopped atomic.Bool
		total   atomic.Int64
		running sync.WaitGroup
	)
	timer := time.AfterFunc(d, func() { stopped.Store(true) })
	defer timer.Stop()
	errs := make([]error, callers)
	for i := range callers {
		running.Go(func() {
			key, pairs := fmt.Sprintf("caller/%09d", i), int64(0)
			for ; pairs == 0 || !stopped.Load(); pairs++ {
				if err := pair(ctx, key); err != nil {
					errs[i] = err
					break
				}
			}
			total.Add(pairs)
		})
	}
	running.Wait()
	return total.Load(), cmp.Or(errs...)
}

// Rotate returns a copy of addrs rotated left by n, so that client n tries another server first.
func Rotate(addrs []string, n int) []string {
	n %= len(addrs)
	return slices.Concat(addrs[n:], addrs[:n])
}

// CloseNow closes c without waiting for its servers, which may be gone.
func CloseNow(c *client.Client) {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	_ = c.Close(ctx)
}
