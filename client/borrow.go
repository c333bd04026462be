package client

import (
	"context"

	"github.com/caddylock/caddylock/lockcore/wire"
)

// borrow implements [settings.CommandAPI.Borrow].
func (c *Client) borrow(ctx context.Context, key string, token uint64, opts ...LockOption) (*MultiLock, error) {
	o, err := makeLockOptions(wire.Try, opts)
	if err != nil {
		return nil, err
	}
	check := idempotentCall{op: wire.OpKeep, key: key, token: token, extends: true, client: c}
	if err := c.renewByToken(ctx, &check, o.lease); err != nil {
		return nil, err
	}

	l := &Lock{
		client: c, owner: c.identity.Load(), key: key, token: token, values: ctx,
		lease: o.lease, margin: o.margin, autoRenew: true, borrowed: true, grantedAt: c.now(),
	}
	l.startLease(o.lease, check.answeredSent, l.grantedAt, false)
	if !c.locks.add(l) {
		return nil, ErrClosed
	}
	l.setTimer()
	return newMultiLock(ctx, []*Lock{l}), nil
}
