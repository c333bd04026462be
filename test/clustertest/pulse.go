package clustertest

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/caddylock/caddylock/client"
)

// inPulse is how many callers a pulse has.
const inPulse = 8

// Pulse is a client whose callers acquire and release a free key each, without a pause, so
// that a cluster that does not grant one of them shows.
type Pulse struct {
	tb      testing.TB
	stop    context.CancelFunc
	running sync.WaitGroup
	beats   [inPulse]beat
	lost    atomic.Int64
}

// beat is what one caller of a pulse is granted.
type beat struct {
	mu     sync.Mutex
	grants int
	// since is when the last grant was, or the measurement began; longest is the longest
	// time between two since then.
	since   time.Time
	longest time.Duration
}

// StartPulse starts a pulse on the servers at addrs. It is stopped with the test.
func StartPulse(tb testing.TB, addrs ...string) *Pulse {
	tb.Helper()
	ctx, stop := context.WithCancel(context.Background())
	p := &Pulse{tb: tb, stop: stop}
	locks := NewClient(tb, addrs...)
	tb.Cleanup(func() {
		stop()
		p.running.Wait()
	})
	for i := range p.beats {
		b := &p.beats[i]
		b.since = time.Now()
		p.running.Go(func() { p.call(ctx, locks, fmt.Sprintf("pulse/%d", i), b) })
	}
	return p
}

func (p *Pulse) call(ctx context.Context, locks *client.Client, key string, b *beat) {
	for ctx.Err() == nil {
		l, err := locks.Acquire(ctx, key)
		if err == nil {
			b.granted()
			err = l.Release(context.Background())
		}
		switch {
		case errors.Is(err, client.ErrLost):
			p.lost.Add(1)
		case err != nil && ctx.Err() == nil:
			p.tb.Errorf("the pulse: %v", err)
		}
	}
}

func (b *beat) granted() {
	b.mu.Lock()
	defer b.mu.Unlock()
	now := time.Now()
	b.longest = max(b.longest, now.Sub(b.since))
	b.since = now
	b.grants++
}

// gap is Gap for one caller.
func (b *beat) gap() time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	now := time.Now()
	longest := max(b.longest, now.Sub(b.since))
	b.since, b.longest = now, 0
	return longest
}

func (b *beat) count() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.grants
}

// Gap returns the longest time that one of the callers has been without a grant since the
// last call, also if it still is. What was before that call has been measured by it.
func (p *Pulse) Gap() (longest time.Duration) {
	for i := range p.beats {
		longest = max(longest, p.beats[i].gap())
	}
	return longest
}

// Lost returns how many locks were not held any more when they were released.
func (p *Pulse) Lost() int { return int(p.lost.Load()) }

// Await waits until each of the callers has been granted its key so often from now on: that
// some are does not show that all are.
func (p *Pulse) Await(grants int) {
	p.tb.Helper()
	var before [inPulse]int
	for i := range p.beats {
		before[i] = p.beats[i].count()
	}
	Eventually(p.tb, func() error {
		for i := range p.beats {
			if got := p.beats[i].count() - before[i]; got < grants {
				return fmt.Errorf("pulse/%d was granted %d times, not %d", i, got, grants)
			}
		}
		return nil
	})
}
