package client

import (
	"context"
	"fmt"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
)

// Status is the state of a key at the server.
type Status struct {
	Key string
	// Token is the greatest fencing token among the holders, or 0 if the key is free.
	Token uint64
	// Left is their longest remaining lease, in whole milliseconds.
	Left time.Duration
	// Waiters is how many acquires wait for the key.
	Waiters int
}

// LeaseLeft returns Left, under the name that it has in [Lock] and in the clients for other
// languages.
func (s Status) LeaseLeft() time.Duration { return s.Left }

// Query returns the state of key. The state may change before Query returns, so use it for
// monitoring and not for mutual exclusion.
//
// The error matches [ErrUnavailable], [ErrRefused], [ErrClosed] or the context's error.
func (c *Client) Query(ctx context.Context, key string) (Status, error) {
	ic := idempotentCall{op: wire.OpQuery, key: key, client: c}
	res, err := ic.runAsOp(ctx)
	if err != nil {
		return Status{}, fmt.Errorf("query %q: %w", key, err)
	}
	return Status{Key: key, Token: res.token, Left: res.left, Waiters: res.waiters}, nil
}
