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

// Check returns nil if the work of ctx may go on. Call it between the steps of long work, instead of
// ctx.Err. After a pause of the process, ctx.Err can still be nil while the next holder works, because
// the timer that ends ctx is late. Check reads the clock, like [Lock.Check].
//
// If ctx derives from the context of a lock that is lost, Check returns that [*LostError]. Such a
// context comes from [Client.Do] and its variants, from [Lock.Context], or from an election's term.
// Otherwise Check returns [context.Cause], which is nil for a live context, also without any lock.
//
// The call that notices a loss runs the client's [Hook], so do not hold a mutex that the hook takes.
// A lock can expire right after a check. Only a resource that checks the token is safe from that.
func Check(ctx context.Context) error {
	if err := checkEnclosing(ctx); err != nil {
		return err
	}
	return context.Cause(ctx)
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
