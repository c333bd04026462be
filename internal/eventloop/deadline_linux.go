package eventloop

import (
	"context"
	"errors"
	"sync"
	"time"
)

// deadline bounds the reads or the writes of a socket. It may change while they block.
type deadline struct {
	mu sync.Mutex
	// ctx expires with the deadline. It is canceled when the deadline is replaced.
	ctx    context.Context
	cancel context.CancelFunc
}

// set replaces the deadline. The zero time means no deadline.
func (d *deadline) set(t time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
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

func passed(ctx context.Context) bool { return errors.Is(ctx.Err(), context.DeadlineExceeded) }
