package main

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// callers of a pulse acquire and release at a time.
	callers = 8
	// retryPause is how long one waits after a call that failed.
	retryPause = 10 * time.Millisecond
	// enoughGrants of a caller show that it is served.
	enoughGrants = 10
	// moveTimeout is how long a service may take until it serves again.
	moveTimeout = 2 * time.Minute
)

// pairer acquires and releases a free key, as programs do.
type pairer func(ctx context.Context, key string) error

// pulse has callers that acquire and release free keys without a pause, so that a time in
// which one of them is granted nothing shows.
type pulse struct {
	pair    pairer
	running sync.WaitGroup
	stop    context.CancelFunc

	// pairs are those of each caller, longest is the longest time between two of one.
	pairs    [callers]atomic.Int64
	longest  atomic.Int64
	failures atomic.Int64
}

func startPulse(ctx context.Context, pair pairer) *pulse {
	ctx, stop := context.WithCancel(ctx)
	p := &pulse{pair: pair, stop: stop}
	for i := range callers {
		p.running.Go(func() { p.beat(ctx, i) })
	}
	return p
}

// beat uses each key once: one whose release was lost is held until its lease ends.
func (p *pulse) beat(ctx context.Context, caller int) {
	last := time.Now()
	for n := 0; ctx.Err() == nil; n++ {
		err := p.pair(ctx, fmt.Sprintf("pulse/%d/%d", caller, n))
		if err == nil {
			now := time.Now()
			p.waited(now.Sub(last))
			last = now
			p.pairs[caller].Add(1)
			continue
		}
		p.failures.Add(1)
		select {
		case <-time.After(retryPause):
		case <-ctx.Done():
		}
	}
}

func (p *pulse) waited(gap time.Duration) {
	for {
		longest := p.longest.Load()
		if int64(gap) <= longest || p.longest.CompareAndSwap(longest, int64(gap)) {
			return
		}
	}
}

// await waits for some more pairs of each caller.
func (p *pulse) await(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, moveTimeout)
	defer cancel()
	ticks := time.NewTicker(time.Millisecond)
	defer ticks.Stop()
	for caller := range p.pairs {
		pairs := &p.pairs[caller]
		for want := pairs.Load() + enoughGrants; pairs.Load() < want; {
			select {
			case <-ticks.C:
			case <-ctx.Done():
				return fmt.Errorf("a caller is granted nothing any more: %w", context.Cause(ctx))
			}
		}
	}
	return nil
}

// during returns the longest time that a caller waited for its next pair while the service
// moves, and how many calls failed.
func (p *pulse) during(ctx context.Context, move func() error) (gap time.Duration, failures int64, err error) {
	if err := p.await(ctx); err != nil {
		return 0, 0, err
	}
	p.longest.Store(0)
	failures = p.failures.Load()
	if err := move(); err != nil {
		return 0, 0, err
	}
	if err := p.await(ctx); err != nil {
		return 0, 0, err
	}
	return time.Duration(p.longest.Load()), p.failures.Load() - failures, nil
}

func (p *pulse) end() {
	p.stop()
	p.running.Wait()
}
