//go:build linux

package chaos

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/caddylock/caddylock/client"
)

// poolKeys returns the members of all pools. The first six are exclusive, and the others take two holders.
func poolKeys(seed uint64) []string {
	keys := make([]string, 9)
	for i := range keys {
		keys[i] = fmt.Sprintf("%d/pool/%d", seed, i)
	}
	return keys
}

// demand is a pool, and what a caller wants of it.
type demand struct {
	keys []string
	take int
	limit
}

// runPools makes random calls on two overlapping pools and a pool of semaphores until ctx ends.
func (c *caller) runPools(ctx context.Context, r *rand.Rand, seed uint64) {
	keys := poolKeys(seed)
	pools := []demand{{keys: keys[:4]}, {keys: keys[2:6]}, {keys: keys[6:], limit: 2}}
	for ctx.Err() == nil {
		want := pools[r.IntN(len(pools))]
		want.take = []int{1, 1, 1, 2, 3}[r.IntN(5)]
		workTime := time.Duration(r.IntN(10)) * time.Millisecond
		patience := time.Duration(1+r.IntN(100)) * time.Millisecond

		switch n := r.IntN(100); {
		case n < 65:
			c.workOnSome(ctx, want, workTime)
		case n < 75:
			c.workOnSome(ctx, want, workTime, client.WithWait(patience))
		case n < 85:
			c.workOnSome(ctx, want, workTime, client.WithoutWait())
		case n < 95:
			impatient, cancel := context.WithCancel(ctx)
			time.AfterFunc(patience, cancel)
			c.workOnSome(impatient, want, workTime)
		default: // This takes a member out of service.
			c.work(ctx, claim{key: keys[r.IntN(len(keys))]}, workTime)
		}
		sleep(ctx, time.Duration(r.IntN(40))*time.Millisecond)
	}
}

// workOnSome acquires members of a pool, uses their resources, and releases them.
func (c *caller) workOnSome(ctx context.Context, want demand, workTime time.Duration, opts ...client.LockOption) {
	callCtx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	call := attempt{client: c.number, key: want.keys[0], limit: want.limit, lease: defaultLease, pooled: true, acquireStart: c.now()}
	some, err := c.locks.AcquireSome(callCtx, want.keys, want.take, append(want.options(defaultLease), opts...)...)
	call.acquireEnd = c.now()
	if err != nil {
		c.notGranted(ctx, &call, err)
		return
	}

	c.poolGrants.Add(1)
	var held []*heldLock
	for _, lock := range some.Locks() {
		a := call
		a.key = lock.Key()
		held = append(held, c.granted(&a, lock))
	}

	for _, h := range held {
		c.use(h.attempt, workTime)
		c.release(context.Background(), h)
	}
}
