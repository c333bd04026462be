package client

import (
	"context"
	"errors"
)

// heldKey is the context key of the innermost heldContext.
type heldKey struct{}

// heldContext is the context of work under a lock. Its parents lead to the locks around that one.
type heldContext struct {
	context.Context
	lock *Lock
}

func (c *heldContext) Value(key any) any {
	if key == (heldKey{}) {
		return c
	}
	return c.Context.Value(key)
}

// checkEnclosing returns the loss of a lock under which ctx works, or nil.
//
// A former holder must not start an inner function, because TokenFrom would give it a fresh token,
// which passes every fence. ctx.Err would not do, because its timer is late after a pause. A lock
// encloses nothing once its holder has called Release, so detached work can outlive it.
func checkEnclosing(ctx context.Context) error {
	for {
		outer, ok := ctx.Value(heldKey{}).(*heldContext)
		if !ok {
			return nil
		}
		if err := outer.lock.Err(); errors.Is(err, ErrLost) && !outer.lock.isGivenUp() {
			return err
		}
		ctx = outer.Context
	}
}

func (l *Lock) isGivenUp() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.givenUp
}
