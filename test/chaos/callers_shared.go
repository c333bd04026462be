//go:build linux

package chaos

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/caddylock/caddylock/client"
)

// The shared keys, by the kinds of their holders.
const (
	readWriteKey = iota
	semaphoreKey
	// changingKey is a semaphore whose limit changes every second.
	changingKey
	mixedKey
	sharedKeys
)

// claim is a key and the limit with which a caller acquires it.
type claim struct {
	key string
	limit
}

func sharedKey(seed uint64, kind int) string { return fmt.Sprintf("%d/shared/%d", seed, kind) }

// pickShared returns a random shared key with a limit that suits it.
func (c *caller) pickShared(r *rand.Rand, seed uint64) claim {
	kind := r.IntN(sharedKeys)
	limits := [sharedKeys][]limit{
		readWriteKey: {exclusive, unlimited, unlimited, unlimited},
		semaphoreKey: {3},
		changingKey:  {limit(2 + c.now()/time.Second%3)},
		mixedKey:     {exclusive, 2, 3, 5, unlimited, unlimited},
	}[kind]
	return claim{sharedKey(seed, kind), limits[r.IntN(len(limits))]}
}

// options returns the options of an acquire with this limit.
func (l limit) options(lease time.Duration) []client.LockOption {
	opts := []client.LockOption{client.WithLease(lease)}
	switch l {
	case exclusive:
		return opts
	case unlimited:
		return append(opts, client.Shared())
	default:
		return append(opts, client.Limit(int(l)))
	}
}

// runShared makes random calls on the shared keys until ctx ends.
func (c *caller) runShared(ctx context.Context, r *rand.Rand, seed uint64) {
	for ctx.Err() == nil {
		want := c.pickShared(r, seed)
		// Holders stay long enough for semaphores to fill up.
		workTime := time.Duration(r.IntN(30)) * time.Millisecond
		switch n := r.IntN(100); {
		case n < 65:
			c.work(ctx, want, workTime)
		case n < 75:
			c.work(ctx, want, workTime, client.WithWait(time.Duration(1+r.IntN(100))*time.Millisecond))
		case n < 83:
			c.work(ctx, want, workTime, client.WithoutWait())
		case n < 91:
			c.acquireWithTimeout(ctx, want, time.Duration(r.IntN(100))*time.Millisecond)
		case n < 92:
			c.overrun(ctx, want)
		default:
			// Every caller needs the hot keys, so a deadlock stops all grants and fails the round.
			keys, l := []string{hotKey(seed, 0), hotKey(seed, 1)}, exclusive
			if n == 99 {
				keys, l = append(keys, want.key), want.limit
			}
			r.Shuffle(len(keys), func(i, j int) { keys[i], keys[j] = keys[j], keys[i] })
			c.workOnAll(ctx, keys, l)
		}
	}
}

// workOnAll acquires several keys in one call, uses their resources, and releases them in one call.
func (c *caller) workOnAll(ctx context.Context, keys []string, l limit) {
	callCtx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	call := attempt{client: c.number, key: keys[0], limit: l, lease: defaultLease, together: true, acquireStart: c.now()}
	all, err := c.locks.AcquireAll(callCtx, keys, l.options(defaultLease)...)
	call.acquireEnd = c.now()
	if errors.Is(err, client.ErrLost) {
		c.lostWhileAcquiring.Add(1)
		return
	}
	if err != nil {
		c.notGranted(ctx, &call, err)
		return
	}
	var held []*heldLock
	for _, lock := range all.Locks() {
		a := call
		a.key = lock.Key()
		held = append(held, c.granted(&a, lock))
	}
	for _, h := range held {
		c.use(h.attempt, 0)
		c.stopUsing(h)
	}
	err = all.Release(context.Background())
	for _, h := range held {
		c.released(context.Background(), h, err)
	}
}

// checkNoPlaceLeaked checks, after all callers have closed, that the shared keys and the members of
// pools have no holders left except short leases, which are meant to expire.
func checkNoPlaceLeaked(seed uint64, query func(context.Context, string) (client.Status, error)) error {
	ctx, cancel := context.WithTimeout(context.Background(), callTimeout)
	defer cancel()
	keys := poolKeys(seed)
	for kind := range sharedKeys {
		keys = append(keys, sharedKey(seed, kind))
	}

	for _, key := range keys {
		st, err := query(ctx, key)
		if err != nil {
			return err
		}
		if st.Left > shortLease {
			return fmt.Errorf("%s is still held for %s after all callers have released it", st.Key, st.Left)
		}
	}
	return nil
}
