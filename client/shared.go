package client

import (
	"fmt"
	"math"

	"github.com/caddylock/caddylock/lockcore/wire"
)

const (
	// MaxLimit is the greatest number of holders that [Limit] accepts, apart from Unlimited.
	MaxLimit = wire.MaxLimit
	// Unlimited is the limit of a lock that was acquired with [Shared].
	Unlimited = math.MaxInt
)

// Shared lets any number of other shared holders hold the key at the same time. Use it for readers,
// and the default exclusive lock for writers. The queue is first in, first out, so a waiting writer
// stops later readers, even in a program that already holds the key.
//
// A shared lock cannot be upgraded, because two readers that tried would wait for each other.
// Release it, acquire the key exclusively, and read again.
func Shared() LockOption { return Limit(Unlimited) }

// Limit makes the lock a semaphore that tolerates n holders of the key, itself included. n is from
// 1, which is exclusive, to [MaxLimit], or [Unlimited]. If the holders and a newcomer differ in
// their limits, the smallest applies. Each holder has its own token and lease. See also [Shared].
func Limit(n int) LockOption {
	return func(o *lockOptions) (err error) {
		o.limit, err = wireLimit(n)
		return err
	}
}

// wireLimit converts the argument of Limit for a wire.Request.
func wireLimit(n int) (uint32, error) {
	switch {
	case n == Unlimited:
		return wire.Unlimited, nil
	case n < 1 || n > MaxLimit:
		return 0, fmt.Errorf("limit of %d holders: must be from 1 to %d; use Shared for no limit", n, MaxLimit)
	case n == 1:
		return 0, nil
	}
	return uint32(n), nil
}

// Limit returns how many holders of its key the lock tolerates, itself included. That is 1 for an
// exclusive lock and [Unlimited] for a [Shared] one.
func (l *Lock) Limit() int { return maxHolders(l.limit) }

// maxHolders converts the limit of a wire.Request.
func maxHolders(limit uint32) int {
	if limit == wire.Unlimited {
		return Unlimited
	}
	return max(1, int(limit))
}

// excludes reports whether the holders of a key leave no room for an acquire with the limit.
func excludes(holders []*Lock, limit uint32) bool {
	room := maxHolders(limit)
	for _, l := range holders {
		room = min(room, l.Limit())
	}
	return len(holders) >= room
}
