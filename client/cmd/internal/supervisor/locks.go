package supervisor

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/caddylock/caddylock/client"
)

// killLead is how long before the end of a lease the work is sent KILL, which takes a moment to act.
// A short lease leaves less.
const killLead = 250 * time.Millisecond

// Margin returns the value of [client.WithMargin] for the lock of a command.
func Margin(lease, grace time.Duration) time.Duration {
	return (min(grace, lease/4-killLead) + killLead).Truncate(time.Millisecond)
}

// allLocks presents the locks of a run as one.
type allLocks struct {
	*client.MultiLock
	client *client.Client
}

// Key lists the keys for a message.
func (a allLocks) Key() string {
	var keys []string
	for _, lock := range a.Locks() {
		keys = append(keys, lock.Key())
	}
	return strings.Join(keys, ", ")
}

// expiring returns a channel that receives a value just before a lease ends that the client could
// not renew. It stays silent about a lease that ended while the wrapper was paused, because an early
// KILL would then cost the command its cleanup and come too late anyway.
func (a allLocks) expiring() <-chan struct{} {
	locks := a.Locks()
	due := make(chan struct{}, len(locks))
	for _, lock := range locks {
		context.AfterFunc(lock.Context(), func() {
			left := time.Until(lock.Deadline())
			if errors.Is(lock.Err(), client.ErrLeaseOver) && left > 0 {
				time.AfterFunc(left-min(killLead, left/2), func() { due <- struct{}{} })
			}
		})
	}
	return due
}

// awaitServer returns when a server answers, the last lease has ended, or ctx ends.
func (a allLocks) awaitServer(ctx context.Context) {
	last := slices.MaxFunc(a.Locks(), func(x, y *client.Lock) int { return x.Deadline().Compare(y.Deadline()) })
	ctx, cancel := context.WithDeadline(ctx, last.Deadline())
	defer cancel()

	for ctx.Err() == nil {
		_, err := a.client.Query(ctx, last.Key())
		if !errors.Is(err, client.ErrUnavailable) || errors.Is(err, client.ErrRefused) {
			return
		}
	}
}
