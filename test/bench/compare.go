package main

import (
	"fmt"

	"github.com/caddylock/caddylock/internal/load"
)

// A row is a service under one generator, and its results for each workload.
type row struct {
	setup
	// generator is nil for the ordinary one.
	generator generator
	// warmUps is the number of further turns that do not count, under the first workload only.
	warmUps int
	// service is nil until compare has started it. Rows may share one.
	service *service
	err     error
	// before and control are as in an entrant.
	before, control *row
	results         map[load.Workload]*entrant
}

// compare starts the services, and lets the rows take turns under each workload. Where one pair follows
// another, the callers and the services run on separate cores.
func (s *suite) compare(loads []load.Workload, rows ...*row) {
	s.startRows(rows)
	for _, w := range loads {
		isSerial := w.Contended || w.Connections*w.InFlight == 1
		if !isSerial {
			s.takeTurns(w, rows)
		} else if err := s.apart(func() { s.takeTurns(w, rows) }); err != nil {
			s.fail("the placement on cores", label(w), err)
		}
	}
}

// compareOnAnyCores is like compare, but leaves the placement to the kernel.
func (s *suite) compareOnAnyCores(loads []load.Workload, rows ...*row) {
	s.startRows(rows)
	for _, w := range loads {
		s.takeTurns(w, rows)
	}
}

func (s *suite) startRows(rows []*row) {
	for _, r := range rows {
		if before, ok := s.earlier(r.setup); ok && r.service == nil {
			r.before = &row{setup: before, generator: r.generator, warmUps: r.warmUps}
			r.control = &row{setup: controlOf(r.setup), generator: r.generator, warmUps: r.warmUps}
		}
		isSelected := s.only.MatchString(r.name)
		if r.before != nil {
			s.startRow(r.before, isSelected)
			s.startRow(r.control, isSelected)
		}
		s.startRow(r, isSelected)
	}
}

func (s *suite) startRow(r *row, isSelected bool) {
	r.results = map[load.Workload]*entrant{}
	if r.generator == nil {
		r.generator = ordinary
	}
	if !isSelected {
		r.err = errUnsupported
	} else if r.service == nil {
		r.service, r.err = s.start(r.setup)
	}
}

func (s *suite) takeTurns(w load.Workload, rows []*row) {
	var entrants []*entrant
	for _, r := range rows {
		entrants = append(entrants, s.enter(r, w))
	}
	s.alternate(label(w), entrants...)
	for _, v := range s.running {
		v.disconnect()
	}
}

func (s *suite) enter(r *row, w load.Workload) *entrant {
	e := &entrant{name: r.name, rounds: s.rounds, warmUps: 1 + r.warmUps, open: func() (turn, error) {
		if r.err != nil {
			return nil, r.err
		}
		return r.generator(s, r.service, w)
	}}
	if r.before != nil {
		e.before, e.control = s.enter(r.before, w), s.enter(r.control, w)
	}
	r.results[w], r.warmUps = e, 0
	return e
}

// addCells adds a line with a cell for each workload.
func addCells(t *table, name string, loads []load.Workload, cell func(load.Workload) string) {
	var cells []string
	for _, w := range loads {
		cells = append(cells, cell(w))
	}
	t.add(name, cells...)
}

// addRatios adds a line that compares one figure of two rows.
func addRatios(t *table, name string, loads []load.Workload, m metric, ours, other *row) {
	addCells(t, "↳ "+name, loads, func(w load.Workload) string { return ratioOf(ours.results[w], other.results[w], m).String() })
}

// addRates adds the rate and the CPU time of each row to a table. It compares each peer with the nearest
// row of caddylock above it.
func addRates(t *table, loads []load.Workload, rows ...*row) {
	ours := new(row)
	for _, r := range rows {
		addCells(t, r.name, loads, func(w load.Workload) string { return rateAndCost(r.results[w]) })
		if r.isPeer() {
			addRatios(t, "ratio", loads, perSecond, ours, r)
		} else {
			ours = r
		}
	}
}

func rateAndCost(e *entrant) string {
	if !e.measured() {
		return ""
	}
	return fmt.Sprintf("%s (%s)", short(e.median(perSecond)), short(e.median(cpuMicros)))
}

// addLatencies adds the median and the p99 of each row to a table. It compares each peer with the first row.
func addLatencies(t *table, loads []load.Workload, rows ...*row) {
	for _, r := range rows {
		addCells(t, r.name, loads, func(w load.Workload) string { return latencies(r.results[w]) })
		if r.isPeer() {
			addRatios(t, "ratio of the p99", loads, p99Micros, rows[0], r)
		}
	}
}

func latencies(e *entrant) string {
	if !e.measured() {
		return ""
	}
	return short(e.median(p50Micros)) + " / " + short(e.median(p99Micros))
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
