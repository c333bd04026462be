package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/caddylock/caddylock/internal/load"
)

// A row is a service under one generator, and its results for each workload.
type row struct {
	setup
	// generator is nil for the ordinary one.
	generator generator
	// steady lists the names of the workloads in which the row gets more turns. See steadyFactor.
	steady string
	// warmUps is the number of turns that do not count, beyond the first.
	warmUps int
	// service is nil until compare has started it. Rows may share one.
	service *service
	err     error
	before  *row
	results map[string]*entrant
}

// compare starts the services, and lets the rows take turns under each workload.
func (s *suite) compare(loads []load.Workload, rows ...*row) {
	for _, r := range rows {
		if before, ok := s.earlier(r.setup); ok && r.service == nil {
			r.before = &row{setup: before, generator: r.generator, steady: r.steady, warmUps: r.warmUps}
			s.startRow(r.before)
		}
		s.startRow(r)
	}
	for _, w := range loads {
		var entrants []*entrant
		for _, r := range rows {
			entrants = append(entrants, s.enter(r, w))
		}
		s.alternate(label(w), entrants...)
		for _, v := range s.running {
			v.disconnect()
		}
	}
}

func (s *suite) startRow(r *row) {
	r.results = map[string]*entrant{}
	if r.generator == nil {
		r.generator = ordinary
	}
	if r.service == nil {
		r.service, r.err = s.start(r.setup)
	}
}

func (s *suite) enter(r *row, w load.Workload) *entrant {
	e := &entrant{name: r.name, rounds: s.rounds, warmUps: 1 + r.warmUps, open: func() (turn, error) {
		if r.err != nil {
			return nil, r.err
		}
		return r.generator(s, r.service, w)
	}}
	if slices.Contains(strings.Fields(r.steady), w.String()) {
		e.rounds *= steadyFactor
	}
	if r.before != nil {
		e.before = s.enter(r.before, w)
	}
	r.results[w.String()] = e
	return e
}

// addRates adds the rate and the CPU time of each row to a table. A peer's figure is bold if it is
// faster than the nearest row of caddylock above it.
func addRates(t *table, loads []load.Workload, rows ...*row) {
	ours := new(row)
	for _, r := range rows {
		if r.product == caddylock {
			ours = r
		}
		var cells []string
		for _, w := range loads {
			e, cell := r.results[w.String()], ""
			if e.measured() {
				wins := e.median(perSecond) > ours.results[w.String()].median(perSecond)
				cell = fmt.Sprintf("%s (%s)", boldIf(wins, short(e.median(perSecond))), short(e.median(cpuMicros)))
			}
			cells = append(cells, cell)
		}
		t.add(r.name, cells...)
	}
}

// addLatencies adds the median, p99 and p99.9 of each row to a table. A peer's figure is bold if it
// is lower than in the first row.
func addLatencies(t *table, loads []load.Workload, rows ...*row) {
	for _, r := range rows {
		var cells []string
		for _, w := range loads {
			var figures []string
			for _, percent := range []float64{50, 99, 99.9} {
				if e := r.results[w.String()]; e.measured() {
					wins := r.product != caddylock && e.percentile(percent) < rows[0].results[w.String()].percentile(percent)
					figures = append(figures, boldIf(wins, short(e.percentile(percent))))
				}
			}
			cells = append(cells, strings.Join(figures, " / "))
		}
		t.add(r.name, cells...)
	}
}

func label(w load.Workload) string {
	switch {
	case !w.Contended:
		return fmt.Sprintf("%d × %d", w.Connections, w.InFlight)
	case w.Keys > 1:
		return fmt.Sprintf("%d on each of %d keys", w.Connections, w.Keys)
	}
	return fmt.Sprintf("%d on one key", w.Connections)
}

// header returns first, and a column for each workload.
func header(first string, loads []load.Workload) []string {
	columns := []string{first}
	for _, w := range loads {
		columns = append(columns, label(w))
	}
	return columns
}

// connections returns a workload with one request in flight for each count.
func connections(counts ...int) (loads []load.Workload) {
	for _, n := range counts {
		loads = append(loads, load.Workload{Connections: n, InFlight: 1})
	}
	return loads
}
