package main

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/caddylock/caddylock/test/poll"
	"github.com/caddylock/caddylock/test/workload"
)

const (
	// gapCallers is the number of goroutines of a gapMeter.
	gapCallers = 8
	// retryDelay is how long a caller sleeps after a failed call.
	retryDelay = 10 * time.Millisecond
)

// gapMeter measures outages. Its callers make pairs without a pause, and it records the longest
// time that any one of them went without completing a pair.
type gapMeter struct {
	cancel  context.CancelFunc
	running sync.WaitGroup
	callers [gapCallers]progress
}

// progress is the record of one caller.
type progress struct {
	pairs atomic.Int64

	mu      sync.Mutex
	last    time.Time     // the last pair or the start of the measurement, whichever is later
	longest time.Duration // the longest gap between the start of the measurement and last
}

// startGapMeter starts the callers. Each passes its own key to pair.
func startGapMeter(ctx context.Context, pair workload.PairFunc) *gapMeter {
	ctx, cancel := context.WithCancel(ctx)
	m := &gapMeter{cancel: cancel}
	for i := range m.callers {
		p, key := &m.callers[i], fmt.Sprintf("gap/%d", i)
		p.last = time.Now()
		m.running.Go(func() {
			for ctx.Err() == nil {
				if pair(ctx, key) == nil {
					p.record()
					continue
				}
				time.Sleep(retryDelay)
			}
		})
	}
	return m
}

// stop stops the callers and waits for them.
func (m *gapMeter) stop() {
	m.cancel()
	m.running.Wait()
}

// longestGap returns the longest gap since the previous call, including a gap that has not ended
// yet, and starts a new measurement.
func (m *gapMeter) longestGap() (longest time.Duration) {
	for i := range m.callers {
		longest = max(longest, m.callers[i].takeGap())
	}
	return longest
}

// await waits until every caller has completed the given number of further pairs.
func (m *gapMeter) await(ctx context.Context, pairs int64, timeout time.Duration) error {
	var before [gapCallers]int64
	for i := range m.callers {
		before[i] = m.callers[i].pairs.Load()
	}
	return poll.Within(ctx, timeout, func() error {
		for i := range m.callers {
			if m.callers[i].pairs.Load() < before[i]+pairs {
				return fmt.Errorf("waiting for %d pairs of caller %d", pairs, i)
			}
		}
		return nil
	})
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
