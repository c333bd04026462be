package main

import (
	"math"
	"slices"
	"time"

	"github.com/caddylock/caddylock/internal/load"
)

// A metric is a kind of figure. Its value names it in the table "Before and after".
type metric string

const (
	perSecond  metric = "per second"
	cpuMicros  metric = "µs of CPU"
	bytesEach  metric = "bytes of RSS"
	corePct    metric = "% of a core"
	waitMillis metric = "ms of waiting"
	p50Micros  metric = "µs at the median"
	p99Micros  metric = "µs at p99"

	bytesPerSecond metric = "bytes of traffic per second"
)

func (m metric) moreIsBetter() bool { return m == perSecond }

// A sample holds the figures of one turn.
type sample map[metric]float64

// A turn measures once. It may record latencies.
type turn func(latency *load.Histogram) (sample, error)

// An entrant is one side of a comparison, and its results.
type entrant struct {
	name   string
	rounds int
	// warmUps is the number of turns that do not count.
	warmUps int
	// open is called just before the first turn, because servers close silent connections.
	open func() (turn, error)
	// before is the same entrant with the server of -against, and control with a second process of its own server.
	// Both are nil without that flag.
	before, control *entrant

	turn    turn
	err     error
	samples []sample
}

// alternate lets the entrants take turns, so that the machine's drift affects all alike. what names the
// load in messages.
func (s *suite) alternate(what string, entrants ...*entrant) {
	var all []*entrant
	for _, e := range entrants {
		all = append(all, e.sides()...)
	}
	for _, e := range all {
		e.err = s.warmUp(e)
	}
	s.playRounds(all...)
	for _, e := range entrants {
		s.lookCloser(e)
	}
	for _, e := range all {
		if s.ctx.Err() != nil {
			e.err = errUnsupported // An interrupted comparison leaves its cells empty.
		}
		if e.err != nil {
			s.fail(e.name, what, e.err)
		}
	}
	for _, e := range entrants {
		s.addChange(what, e)
	}
}

// playRounds gives each entrant the turns that it still lacks, and those with fewer rounds sit some out. Each round
// has a random order, because a turn leaves work and warm caches behind for the next.
func (s *suite) playRounds(all ...*entrant) {
	rounds := 0
	for _, e := range all {
		rounds = max(rounds, e.rounds)
	}
	for round := range rounds {
		for _, i := range s.order.Perm(len(all)) {
			e := all[i]
			if e.err != nil || s.ctx.Err() != nil || len(e.samples)*rounds > round*e.rounds {
				continue
			}
			e.takeTurn()
		}
	}
}

// takeTurn adds a sample, with the turn's latencies if it has recorded any.
func (e *entrant) takeTurn() {
	var latency load.Histogram
	result, err := e.turn(&latency)
	if err == nil && latency.Max() > 0 {
		result[p50Micros] = float64(latency.Quantile(0.5)) / float64(time.Microsecond)
		result[p99Micros] = float64(latency.Quantile(0.99)) / float64(time.Microsecond)
	}
	e.samples, e.err = append(e.samples, result), err
}

func (s *suite) warmUp(e *entrant) (err error) {
	if err = s.ctx.Err(); err == nil {
		e.turn, err = e.open()
	}
	for i := 0; i < e.warmUps && err == nil; i++ {
		_, err = e.turn(new(load.Histogram))
	}
	return err
}

// freshEntrant returns an entrant that starts a new service for each turn.
func (s *suite) freshEntrant(u setup, rounds int, measure func(*service) (sample, error)) *entrant {
	return s.enterSides(u, func(u setup) *entrant {
		return &entrant{name: u.name, rounds: rounds, open: func() (turn, error) {
			return func(*load.Histogram) (sample, error) {
				v, err := s.start(u)
				if err != nil {
					return nil, err
				}
				defer v.stop()
				return measure(v)
			}, nil
		}}
	})
}

// lastingEntrant returns an entrant that starts one service for all its turns.
func (s *suite) lastingEntrant(u setup, rounds int, open func(*service) (turn, error)) *entrant {
	return s.enterSides(u, func(u setup) *entrant {
		return &entrant{name: u.name, rounds: rounds, warmUps: 1, open: func() (turn, error) {
			v, err := s.start(u)
			if err != nil {
				return nil, err
			}
			return open(v)
		}}
	})
}

// fewRounds is the number of rounds for measurements that take seconds.
func (s *suite) fewRounds() int { return min(s.rounds, minTurns) }

func (e *entrant) measured() bool { return e != nil && e.err == nil && len(e.samples) > 0 }

// median returns the median of the turns, or NaN if the entrant has no such figure.
func (e *entrant) median(m metric) float64 {
	if !e.measured() {
		return math.NaN()
	}
	var values []float64
	for _, result := range e.samples {
		if value, ok := result[m]; ok {
			values = append(values, value)
		}
	}
	return median(values)
}

// median sorts values.
func median(values []float64) float64 {
	if len(values) == 0 {
		return math.NaN()
	}
	slices.Sort(values)
	return (values[(len(values)-1)/2] + values[len(values)/2]) / 2
}
