package main

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"time"

	"github.com/caddylock/caddylock/internal/load"
	"github.com/caddylock/caddylock/lockcore/wire"
)

const (
	// tailSlices lengthens each slice by this factor, so that p99.99 rests on several acquires.
	tailSlices = 3
	// tailLead gives all connections time to get ready before the first acquire.
	tailLead = 10 * time.Millisecond
)

var tailWorkload = load.Workload{Connections: 64, InFlight: 1}

// tail measures acquire latency at half the peak rate of the slowest service.
func (c *comparer) tail(ctx context.Context) error {
	if !c.begin("tail") {
		return nil
	}
	var (
		rows     []*row
		interval time.Duration // of the pairs on each connection
	)
	rate := math.Inf(1)
	for _, k := range installed(echoKind, caddylockKind, redisKind) {
		s, err := c.start(ctx, k, setting{})
		defer s.close()
		if err == nil {
			err = c.lowerToPeakRate(ctx, k, s, &rate)
		}
		pace := func(ctx context.Context, d time.Duration) (*sample, error) { return s.pace(ctx, interval, d) }
		rows = append(rows, &row{kind: k, measure: pace, err: err})
		if k.controllable {
			rows = append(rows, &row{kind: collectingKind, measure: c.collecting(s, pace), err: err})
		}
	}
	interval = time.Duration(2 * float64(time.Second) * float64(tailWorkload.Connections) / rate)
	if err := c.alternate(ctx, rows, tailSlices*c.slice); err != nil {
		return err
	}
	c.printTail(rows)
	return nil
}

var percentiles = []float64{50, 99, 99.9, 99.99}

func (r *row) percentile(p float64) figures {
	return collect(r.samples, func(s *sample) float64 { return micros(s.sinceDue.Quantile(p / 100)) })
}

func (c *comparer) printTail(rows []*row) {
	title := fmt.Sprintf("Acquire latency on 64 connections at half the slowest service's peak rate, with %s held locks", sizeText(c.locks))
	headers := []string{"", "acquires/s"}
	for _, p := range percentiles {
		headers = append(headers, fmt.Sprintf("p%v µs", p))
	}
	t := newMarkdownTable(c.out, title, headers...)
	defer t.end()
	for _, r := range rows {
		if r.err != nil {
			t.row(r.kind.name, c.failure(r.kind, r.err))
			continue
		}
		cells := []string{r.kind.name, short(r.rates().median())}
		for _, p := range percentiles {
			cells = append(cells, r.percentile(p).spread())
		}
		t.row(cells...)
	}
}

// lowerToPeakRate fills a service with held locks, and lowers *rate to the service's peak rate.
func (c *comparer) lowerToPeakRate(ctx context.Context, k kind, s *service, rate *float64) error {
	if !k.noLocks {
		if err := s.holdAll(ctx, c.locks); err != nil {
			return err
		}
	}
	peak, err := s.measure(ctx, tailWorkload, c.slice)
	if err == nil {
		*rate = min(*rate, peak.Rate())
	}
	return err
}

// collecting wraps a measurement so that the lock server collects garbage once per -slice.
func (c *comparer) collecting(s *service, measure measurement) measurement {
	return func(ctx context.Context, d time.Duration) (*sample, error) {
		collecting, stop := context.WithCancel(ctx)
		collected := make(chan error, 1)
		go func() { collected <- s.active().collectGarbageEvery(collecting, c.slice) }()
		measured, err := measure(ctx, d)
		stop()
		return measured, cmp.Or(err, <-collected)
	}
}

// collectGarbageEvery forces collections in a lock server, at least one, until ctx ends. The server
// rarely collects by itself, because a pair allocates at most a new key.
func (p *process) collectGarbageEvery(ctx context.Context, interval time.Duration) error {
	ticks := time.NewTicker(interval)
	defer ticks.Stop()
	for {
		if err := p.control(context.WithoutCancel(ctx), collectGarbage); err != nil {
			return err
		}
		select {
		case <-ticks.C:
		case <-ctx.Done():
			return nil
		}
	}
}

// pace makes one pair per interval on each connection, for d.
func (s *service) pace(ctx context.Context, interval, d time.Duration) (*sample, error) {
	var p pacer
	paced := *s
	paced.dial = p.wrap(s.dial)
	opened, err := paced.openConns(ctx, tailWorkload, func(i int) load.ConnConfig { return load.ConnConfig{Number: i} })
	defer opened.close()
	if err != nil {
		return nil, err
	}
	step := interval / time.Duration(len(opened))
	scripts, due := make([]pacedPairs, len(opened)), time.Now().Add(tailLead)
	for i := range scripts {
		scripts[i] = pacedPairs{left: max(int(d/interval), 1), due: due.Add(time.Duration(i) * step), interval: step * time.Duration(len(scripts))}
	}
	if err := p.start(due, step); err != nil {
		return nil, err
	}
	defer p.stop()
	// The scripts need no stop, because each makes a fixed number of pairs.
	done, err := s.drive(ctx, opened, d, func() {}, func(i int) load.Script { return &scripts[i] })
	if err != nil {
		return nil, err
	}
	done.sinceDue = new(load.Histogram)
	for i := range scripts {
		done.sinceDue.Merge(&scripts[i].sinceDue)
	}
	return done, nil
}

// pacedPairs is the script for a pacedConn. It makes a fixed number of pairs, however long they
// take. Latency runs from when an acquire was due, so it includes waiting for the previous pair.
type pacedPairs struct {
	left     int
	interval time.Duration
	due      time.Time      // of the next acquire, or the one in flight
	sinceDue load.Histogram // until each was granted
}

// Next records the latency of a grant, and sends the next request.
func (p *pacedPairs) Next(conn *load.Conn, s *load.Slot) error {
	switch s.Answered() {
	case wire.OpAcquire:
		p.sinceDue.Add(time.Since(p.due))
		p.due = p.due.Add(p.interval)
		conn.Release(s)
		return nil
	case wire.OpRelease:
		conn.Count()
	}
	if p.left > 0 {
		p.left--
		s.SetRound(int(conn.Units()))
		conn.Acquire(s)
	}
	return nil
}
