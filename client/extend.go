package client

import (
	"context"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
)

// Extend is like [Client.Renew], but a lease that has more time left keeps that time.
func (c *Client) Extend(ctx context.Context, key string, token uint64, lease time.Duration) error {
	return c.renewByToken(ctx, &idempotentCall{op: wire.OpKeep, key: key, token: token, extends: true, client: c}, lease)
}
