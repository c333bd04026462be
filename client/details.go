package client

import (
	"context"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
)

// maxLease implements [settings.CommandAPI.MaxLease].
func (c *Client) maxLease(ctx context.Context) time.Duration {
	ic := idempotentCall{op: wire.OpCan, key: wire.ClientAbilities, client: c}
	res, _ := ic.runAsOp(ctx) // A failure has no details.
	return res.detailsOrZero().MaxLease
}

func (r *result) detailsOrZero() wire.Details {
	if r.details == nil {
		return wire.Details{}
	}
	return *r.details
}
