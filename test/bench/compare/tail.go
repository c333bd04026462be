package main

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"time"

	"gonum.org/v1/plot"

	"github.com/caddylock/caddylock/caddymodule/load"
	"github.com/caddylock/caddylock/lockcore/wire"
)

const (
	// tailSlices is how many slices are measured at a time: one acquire of ten thousand has
	// to come several times.
	tailSlices = 3
	// tailLead is until when all connections are ready.
	tailLead = 10 * time.Millisecond
)

var tailWorkload = load.Workload{Connections: 64, InFlight: 1}

// tail measures how long acquires take at half of the rate that all can do, and returns how
// that is drawn.
func (c *comparer) tail(ctx context.Context) ([]panel, error) {
	if !c.run.MatchString("tail") {
		return nil, nil
	}
	c.begin("tail")
	var (
		rows     []*row
		interval time.Duration // of the pairs on each connection
	)
	rate := math.Inf(1)
	for _, k := range installed(echoKind, caddylockKind, redisKind) {
		s, err := c.start(ctx, k, setting{})
		defer s.close()
		if err == nil {
			err = c.greatestRate(ctx, k, s, &rate)
		}
		pace := func(ctx context.Context, d time.Duration) (*sample, error) { return s.pace(ctx, interval, d) }
		rows = append(rows, &row{kind: k, service: s, measure: pace, err: err})
		if k.listens {
			rows = append(rows, &row{kind: collectingKind, service: s, measure: c.collecting(s, pace), err: err})
		}
	}
	interval = time.Duration(2 * float64(time.Second) * float64(tailWorkload.Connections) / rate)
	c.alternate(ctx, rows, tailSlices*c.slice)
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	c.printTail(rows)
	return []panel{tailPanel(rows)}, nil
}

// percentiles are those that are printed and drawn.
var percentiles = []float64{50, 99, 99.9, 99.99}

func (r *row) percentile(p float64) figures {
	return of(r.samples, func(s *sample) float64 { return micros(s.sinceDue.Quantile(p / 100)) })
}

// tailPanel has an axis on which each nine more takes as much room as the one before.
func tailPanel(rows []*row) panel {
	drawn := panel{unit: "µs until an acquire is granted", title: "percentile, at half load"}
	at := func(p float64) float64 { return 100 / (100 - p) }
	for _, p := range percentiles {
		drawn.ticks = append(drawn.ticks, plot.Tick{Value: at(p), Label: fmt.Sprint(p)})
	}
	for _, r := range rows {
		l := line{kind: r.kind}
		for _, p := range percentiles {
			if r.err == nil {
				l.points = append(l.points, point{at(p), r.percentile(p)})
			}
		}
		drawn.lines = append(drawn.lines, l)
	}
	return drawn
}

func (c *comparer) printTail(rows []*row) {
	title := fmt.Sprintf("Acquires of free keys at half of the rate that all can do on 64 connections, from when each was due, beside %s held locks", sizeText(c.locks))
	heads := []string{"", "acquires/s"}
	for _, p := range percentiles {
		heads = append(heads, fmt.Sprintf("p%v µs", p))
	}
	t := newText(c.out, title, heads...)
	defer t.end()
	for _, r := range rows {
		if r.err != nil {
			t.row(r.kind.name, c.failure(r.kind, r.err))
			continue
		}
		cells := []string{r.kind.name, short(of(r.samples, func(s *sample) float64 { return s.Rate() }).median())}
		for _, p := range percentiles {
			cells = append(cells, r.percentile(p).spread())
		}
		t.row(cells...)
	}
}

// greatestRate lowers rate to what a service can do while others hold locks.
func (c *comparer) greatestRate(ctx context.Context, k kind, s *service, rate *float64) error {
	if !k.grantsNothing {
		if err := s.holdAll(ctx, c.locks); err != nil {
			return err
		}
	}
	most, err := s.measure(ctx, tailWorkload, c.slice)
	if err == nil {
		*rate = min(*rate, most.Rate())
	}
	return err
}

// collecting returns a measurement during which a lock server collects garbage in each slice's
// time.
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

// collectGarbageEvery has a lock server do it once at least, until ctx ends. Left alone it
// hardly ever would, because a pair allocates no more than a key that is new.
func (p *process) collectGarbageEvery(ctx context.Context, interval time.Duration) error {
	ticks := time.NewTicker(interval)
	defer ticks.Stop()
	for {
		if err := p.ask(context.WithoutCancel(ctx), collectGarbage); err != nil {
			return err
		}
		select {
		case <-ticks.C:
		case <-ctx.Done():
			return nil
		}
	}
}

// pace makes pairs for a time, one on each connection in an interval.
func (s *service) pace(ctx context.Context, interval, d time.Duration) (*sample, error) {
	var p pacer
	paced := *s
	paced.dial = p.dialBy(s.dial)
	opened, err := paced.openLanes(ctx, tailWorkload, func(lane int) load.LaneConfig { return load.LaneConfig{Number: lane} })
	defer opened.close()
	if err != nil {
		return nil, err
	}
	step := interval / time.Duration(len(opened))
	plans, due := make([]pacedPairs, len(opened)), time.Now().Add(tailLead)
	for i := range plans {
		plans[i] = pacedPairs{left: max(int(d/interval), 1), due: due.Add(time.Duration(i) * step), interval: step * time.Duration(len(plans))}
	}
	if err := p.start(due, step); err != nil {
		return nil, err
	}
	defer p.stop()
	// They end by themselves, with what was due in time.
	done, err := s.drive(ctx, opened, d, func() {}, func(lane int) load.Plan { return &plans[lane] })
	if err != nil {
		return nil, err
	}
	done.sinceDue = new(load.Histogram)
	for i := range plans {
		done.sinceDue.Merge(&plans[i].sinceDue)
	}
	return done, nil
}

// pacedPairs is the plan of a lane on a pacedConn: so many pairs, however long the answers
// take. An acquire that has to wait for the pair before it is late, and that counts.
type pacedPairs struct {
	left     int
	interval time.Duration
	due      time.Time      // of the next acquire, or the one in flight
	sinceDue load.Histogram // until each was granted
}

// Next implements load.Plan.
func (p *pacedPairs) Next(l *load.Lane, s *load.Slot) error {
	switch s.Answered() {
	case wire.OpAcquire:
		p.sinceDue.Add(time.Since(p.due))
		p.due = p.due.Add(p.interval)
		l.Release(s)
		return nil
	case wire.OpRelease:
		l.Count()
	}
	if p.left > 0 {
		p.left--
		s.SetRound(int(l.Units()))
		l.Acquire(s)
	}
	return nil
}
