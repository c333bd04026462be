package workload

import (
	"context"
	"slices"

	"github.com/caddylock/caddylock/client"
)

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
