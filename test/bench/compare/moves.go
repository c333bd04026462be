package main

import (
	"context"
	"fmt"
	"slices"
	"time"
)

// cluster is a kind of service that goes on when its active node ends.
type cluster struct {
	kind
	// client makes what programs use. The service closes it.
	client func(s *service) (pairer, error)
	// handOff makes another node active, as an operator does before maintenance.
	handOff move
}

// move makes the active node of a service another one.
type move func(ctx context.Context, s *service) error

func clusters() []cluster {
	return []cluster{
		{caddylockKind, caddylockClient, stopActive},
		{sentinelKind, sentinelClient, sentinelFailover},
		{etcdKind, etcdMutexes, stopActive},
	}
}

func stopActive(_ context.Context, s *service) error { return s.active().stop() }

func killActive(_ context.Context, s *service) error {
	s.active().kill()
	return nil
}

// failover measures for how long a caller waits when the active node is killed, and when it
// hands off.
func (c *comparer) failover(ctx context.Context) error {
	for _, what := range []struct {
		name, title string
		move        func(cluster) move
	}{
		{"crash", "The active one of 3 nodes is killed", func(cluster) move { return killActive }},
		{"handoff", "The active one of 3 nodes hands off", func(k cluster) move { return k.handOff }},
	} {
		if !c.run.MatchString(what.name) {
			continue
		}
		c.begin(what.name)
		t := newText(c.out, what.title, "", "longest wait of a caller, ms", "calls that failed")
		for _, k := range clusters() {
			if !k.installed() {
				continue
			}
			cells, err := c.moveAll(ctx, k, what.move(k))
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

// moveAll moves as often as is wanted, each time on a service of its own.
func (c *comparer) moveAll(ctx context.Context, k cluster, m move) (cells []string, err error) {
	var gaps, failures figures
	for range c.moves {
		gap, failed, err := c.moveOnce(ctx, k, m)
		if err != nil {
			return nil, err
		}
		gaps, failures = append(gaps, float64(gap)/float64(time.Millisecond)), append(failures, float64(failed))
	}
	slices.Sort(gaps)
	slices.Sort(failures)
	return []string{gaps.spread(), failures.spread()}, nil
}

func (c *comparer) moveOnce(ctx context.Context, k cluster, m move) (gap time.Duration, failures int64, err error) {
	s, err := c.start(ctx, k.kind, setting{standbys: 2})
	defer s.close()
	if err != nil {
		return 0, 0, err
	}
	pair, err := k.client(s)
	if err != nil {
		return 0, 0, fmt.Errorf("making a client of %s: %w", k.name, err)
	}
	p := startPulse(ctx, pair)
	defer p.end()
	return p.during(ctx, func() error { return m(ctx, s) })
}
