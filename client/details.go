package client

import (
	"context"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
)

// ownAbilities are the abilities that the client names to a server.
const ownAbilities = wire.AbilityFacts + " " + wire.AbilityDetails

// maxLease implements [settings.CommandAPI.MaxLease].
func (c *Client) maxLease(ctx context.Context) time.Duration {
	ic := idempotentCall{op: wire.OpCan, key: ownAbilities, client: c}
	res, _ := ic.runAsOp(ctx) // A failure has no details.
	return res.detailsOrZero().MaxLease
}

func (r *result) detailsOrZero() wire.Details {
	if r.details == nil {
		return wire.Details{}
	}
	return *r.details
}
