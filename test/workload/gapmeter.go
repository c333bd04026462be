package workload

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// gapCallers is the number of goroutines of a GapMeter.
	gapCallers = 8
	// retryDelay is how long a caller sleeps after a failed call.
	retryDelay = 10 * time.Millisecond
)

// GapMeter measures outages. Its callers make pairs without a pause, and it records the longest
// time that any one of them went without completing a pair.
type GapMeter struct {
	cancel   context.CancelFunc
	running  sync.WaitGroup
	callers  [gapCallers]progress
	failures atomic.Int64
}

// progress is the record of one caller.
type progress struct {
	pairs atomic.Int64

	mu      sync.Mutex
	last    time.Time     // the last pair or the start of the measurement, whichever is later
	longest time.Duration // the longest gap between the start of the measurement and last
}

// StartGapMeter starts the callers. Each passes its own key to pair.
func StartGapMeter(ctx context.Context, pair PairFunc) *GapMeter {
	ctx, cancel := context.WithCancel(ctx)
	m := &GapMeter{cancel: cancel}
	for i := range m.callers {
		p, key := &m.callers[i], fmt.Sprintf("gap/%d", i)
		p.last = time.Now()
		m.running.Go(func() {
			for ctx.Err() == nil {
				if pair(ctx, key) == nil {
					p.record()
					continue
				}
				m.failures.Add(1)
				time.Sleep(retryDelay)
			}
		})
	}
	return m
}

// Stop stops the callers and waits for them.
func (m *GapMeter) Stop() {
	m.cancel()
	m.running.Wait()
}

// TakeGap returns the longest gap since the previous call, including a gap that has not ended
// yet, and starts a new measurement.
func (m *GapMeter) TakeGap() (longest time.Duration) {
	for i := range m.callers {
		longest = max(longest, m.callers[i].takeGap())
	}
	return longest
}

// Failures returns the number of calls that have failed.
func (m *GapMeter) Failures() int64 { return m.failures.Load() }

// Await waits until every caller has completed the given number of further pairs.
func (m *GapMeter) Await(ctx context.Context, pairs int64, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var before [gapCallers]int64
	for i := range m.callers {
		before[i] = m.callers[i].pairs.Load()
	}
	for i := range m.callers {
		for m.callers[i].pairs.Load() < before[i]+pairs {
			if ctx.Err() != nil {
				return fmt.Errorf("waiting for %d pairs of caller %d: %w", pairs, i, context.Cause(ctx))
			}
			time.Sleep(time.Millisecond)
		}
	}
	return nil
}

func (p *progress) record() {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	p.last, p.longest = now, max(p.longest, now.Sub(p.last))
	p.pairs.Add(1)
}

func (p *progress) takeGap() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	longest := max(p.longest, now.Sub(p.last))
	p.last, p.longest = now, 0
	return longest
}
