package client

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
)

// Extend is like [Client.Renew], but a lease that has more time left keeps that time. It takes one
// more round trip. If the server is too old for it, the error matches [errors.ErrUnsupported].
func (c *Client) Extend(ctx context.Context, key string, token uint64, lease time.Duration) error {
	return c.renewByToken(ctx, &idempotentCall{op: wire.OpKeep, key: key, token: token, extends: true, client: c}, lease)
}

// confirmExtend asks the server behind cn whether it can extend a lease. Each attempt must ask,
// because it may reach another server. Without a reply, the result is false and the context's error.
func (c *Client) confirmExtend(ctx context.Context, cn *conn) (bool, error) {
	limited, cancel := c.withTimeout(ctx, max(firstAttemptTimeout, c.opts.pingTimeout))
	defer cancel()

	cl := c.newCall(wire.OpCan, c.newTag(), wire.AbilityFacts)
	defer c.freeCall(cl)
	cl.sent, cl.deadline = c.now(), noLimit

	if !cn.roundTrip(limited, cl) {
		return false, ctx.Err()
	}
	if !cl.result.canExtend {
		return false, fmt.Errorf("%w: the server is too old to extend a lease", errors.ErrUnsupported)
	}
	return true, nil
}
