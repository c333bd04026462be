package client

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/caddylock/caddylock/lockcore/wire"
)

// RaiseLimit makes the lock tolerate n holders of its key, if that is more than it does. Use it to widen a
// semaphore while it is in use, because the smallest limit among the holders applies. n is as for [Limit].
// The token stays the same, and [Lock.Limit] still returns the limit of the acquire.
//
// RaiseLimit also renews the lock, and fails like [Lock.Renew]. If the server is too old for it, the error
// matches [errors.ErrUnsupported].
func (l *Lock) RaiseLimit(ctx context.Context, n int) error {
	l.client.yieldToClock()
	var o lockOptions
	err := Limit(n)(&o)
	if err == nil {
		err = l.renewForCaller(ctx, renewal{lease: l.currentLease(), limit: o.limit})
	}
	if err != nil {
		return fmt.Errorf("raise the limit of %q: %w", l.key, err)
	}
	return nil
}

// confirmRaise reports whether the server behind cn can raise a limit. Without an error, the attempt
// needs another connection.
func (c *Client) confirmRaise(ctx context.Context, cn *conn) (bool, error) {
	abilities, err := cn.awaitAbilities(ctx)
	switch {
	case slices.Contains(abilities, wire.AbilityRaise):
		return true, nil
	case err != nil, !c.router.isActive(cn):
		return false, ctx.Err()
	}
	return false, fmt.Errorf("%w: the server is too old to raise a limit", errors.ErrUnsupported)
}
