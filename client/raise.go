package client

import (
	"context"
	"fmt"
)

// RaiseLimit makes the lock tolerate n holders of its key, if that is more than it does. Use it to widen a
// semaphore while it is in use, because the smallest limit among the holders applies. n is as for [Limit].
// The token stays the same, and [Lock.Limit] still returns the limit of the acquire.
//
// RaiseLimit also renews the lock, and fails like [Lock.Renew].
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
