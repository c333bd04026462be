package eventloop

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"
)

// deadline bounds the reads or the writes of a socket. It may change while they block.
type deadline struct {
	// isSet reports whether there is a deadline. Most calls have none, and need not look further.
	isSet atomic.Bool

	mu sync.Mutex
	// ctx expires with the deadline. It is canceled when the deadline is replaced.
	ctx    context.Context
	cancel context.CancelFunc
}

// set replaces the deadline. The zero time means no deadline.
func (d *deadline) set(t time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.isSet.Store(!t.IsZero())
	if d.cancel != nil {
		d.cancel()
	}
	if t.IsZero() {
		d.ctx, d.cancel = context.WithCancel(context.Background())
	} else {
		d.ctx, d.cancel = context.WithDeadline(context.Background(), t)
	}
}

func (d *deadline) current() context.Context {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.ctx
}

func (d *deadline) hasPassed() bool { return d.isSet.Load() && passed(d.current()) }

func passed(ctx context.Context) bool { return errors.Is(ctx.Err(), context.DeadlineExceeded) }
