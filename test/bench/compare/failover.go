package main

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/caddylock/caddylock/test/workload"
)

const (
	// enoughPairs is the number of pairs that shows that a caller is being served.
	enoughPairs = 10
	// recoveryTimeout is how long a service may take to serve again.
	recoveryTimeout = 2 * time.Minute
)

// cluster is a kind of service that survives the loss of its active node.
type cluster struct {
	library
	// handOff makes another node active, as an operator does before maintenance.
	handOff disruption
}

// disruption makes another node of the service active.
type disruption func(ctx context.Context, s *service) error

func clusters() []cluster {
	return []cluster{
		{library{caddylockKind, caddylockClient}, stopActive},
		{library{quorumKind, caddylockClient}, stopActive},
		{library{sentinelKind, sentinelClient}, sentinelFailover},
		{library{etcdKind, etcdMutexes}, stopActive},
	}
}

func stopActive(_ context.Context, s *service) error { return s.active().stop() }

func killActive(_ context.Context, s *service) error {
	s.active().kill()
	return nil
}

// failover measures how long callers wait when the active node is killed or hands off.
func (c *comparer) failover(ctx context.Context) error {
	for _, event := range []struct {
		name, title string
		disruption  func(cluster) disruption
	}{
		{"crash", "The active node of 3 is killed", func(cluster) disruption { return killActive }},
		{"handoff", "The active node of 3 hands off", func(k cluster) disruption { return k.handOff }},
	} {
		if !c.begin(event.name) {
			continue
		}
		t := newMarkdownTable(c.out, event.title, "", "longest wait of a caller, ms", "calls that failed")
		for _, k := range clusters() {
			if !k.installed() {
				continue
			}
			cells, err := c.measureGaps(ctx, k, event.disruption(k))
			if ctx.Err() != nil {
				return context.Cause(ctx)
			}
			if err != nil {
				cells = []string{c.failure(k.kind, err)}
			}
			t.row(append([]string{k.name}, cells...)...)
		}
		t.end()
	}
	return nil
}

// measureGaps applies the disruption -moves times, each time to a new service.
func (c *comparer) measureGaps(ctx context.Context, k cluster, disrupt disruption) (cells []string, err error) {
	var gaps, failures figures
	for range c.moves {
		gap, failed, err := c.measureGap(ctx, k, disrupt)
		if err != nil {
			return nil, err
		}
		gaps, failures = append(gaps, float64(gap)/float64(time.Millisecond)), append(failures, float64(failed))
	}
	slices.Sort(gaps)
	slices.Sort(failures)
	return []string{gaps.spread(), failures.spread()}, nil
}

func (c *comparer) measureGap(ctx context.Context, k cluster, disrupt disruption) (gap time.Duration, failures int64, err error) {
	s, err := c.start(ctx, k.kind, setting{standbys: 2})
	defer s.close()
	if err != nil {
		return 0, 0, err
	}
	pair, err := k.open(s)
	if err != nil {
		return 0, 0, fmt.Errorf("opening a client of %s: %w", k.name, err)
	}
	// Use each key once, because a key whose release is lost stays locked until its lease ends.
	var serial atomic.Int64
	meter := workload.StartGapMeter(ctx, func(ctx context.Context, key string) error {
		return pair(ctx, fmt.Sprintf("%s/%d", key, serial.Add(1)))
	})
	defer meter.Stop()
	if err := meter.Await(ctx, enoughPairs, recoveryTimeout); err != nil {
		return 0, 0, err
	}
	meter.TakeGap()
	before := meter.Failures()
	if err := disrupt(ctx, s); err != nil {
		return 0, 0, err
	}
	err = meter.Await(ctx, enoughPairs, recoveryTimeout)
	return meter.TakeGap(), meter.Failures() - before, err
}
