package main

import (
	"context"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/caddylock/caddylock/internal/load"
	"github.com/caddylock/caddylock/test/bench/internal/procstat"
)

// growth measures the cost of a pair as one parameter grows.
type growth struct {
	name string
	// parameter and fixed describe what varies and what does not, for titles.
	parameter, fixed string
	kinds            []kind
	// sizes lists the values of the parameter, and conditions returns the setup for one of them.
	sizes      []int
	conditions func(size int) conditions
}

// conditions describes one point of a growth measurement.
type conditions struct {
	load.Workload
	// held is the number of locks held in the background. The clients cycle through as many other
	// keys, but use at least one key per request in flight.
	held int
	// keyPadding is the number of bytes added to each key.
	keyPadding int
	// cores is the server's GOMAXPROCS, or 0 for the default.
	cores int
}

// pipelined is the workload for effects that the cost of sockets would otherwise hide.
var pipelined = load.Workload{Connections: 8, InFlight: 64}

func (c *comparer) growths() []growth {
	all := []kind{echoKind, caddylockKind, redisKind}
	return []growth{{
		name: "grow/connections", parameter: "connections", fixed: "1 request in flight on each",
		kinds: all, sizes: upTo(c.clients, 10, 10),
		conditions: func(size int) conditions { return conditions{Workload: load.Workload{Connections: size, InFlight: 1}} },
	}, {
		name: "grow/waiters", parameter: "clients on one key", fixed: "a pair is a handover",
		kinds: all, sizes: append([]int{2}, upTo(c.clients, 10, 10)...),
		conditions: func(size int) conditions {
			return conditions{Workload: load.Workload{Connections: size, InFlight: 1, Contended: true}}
		},
	}, {
		name: "grow/locks", parameter: "locks held by others", fixed: "8 connections, 64 requests in flight on each, for as many other keys in turn",
		kinds: all, sizes: upTo(c.locks, 1, 100),
		conditions: func(size int) conditions { return conditions{Workload: pipelined, held: size} },
	}, {
		name: "grow/bytes", parameter: "bytes of a key", fixed: "8 connections, 64 requests in flight on each",
		kinds: all, sizes: []int{load.KeyLength, 64, 256, 1024},
		conditions: func(size int) conditions { return conditions{Workload: pipelined, keyPadding: size - load.KeyLength} },
	}, {
		// Redis always uses one core.
		name: "grow/cores", parameter: "cores for the server", fixed: "8 connections, 64 requests in flight on each",
		kinds: []kind{echoKind, caddylockKind}, sizes: []int{1, 2},
		conditions: func(size int) conditions { return conditions{Workload: pipelined, cores: size} },
	}}
}

// upTo returns a geometric series from first that is cut off at, and ends with, last.
func upTo(last, first, factor int) (sizes []int) {
	for size := first; size < last; size *= factor {
		sizes = append(sizes, size)
	}
	return append(sizes, last)
}

// grow runs the grow/ measurements and prints their tables.
func (c *comparer) grow(ctx context.Context) error {
	files, err := procstat.DescriptorLimit()
	if err != nil {
		return err
	}
	// A lock server reserves up to five eighths of its descriptors for other uses.
	c.clients = min(c.clients, files/8*3)
	for _, g := range c.growths() {
		if !c.begin(g.name) {
			continue
		}
		var steps [][]*row
		for _, size := range g.sizes {
			rows, err := c.growTo(ctx, g, size)
			if err != nil {
				return err
			}
			steps = append(steps, rows)
		}
		c.printGrowth(g, steps)
	}
	return nil
}

// growTo measures one size. It starts new services, so that no state remains from other sizes.
func (c *comparer) growTo(ctx context.Context, g growth, size int) (rows []*row, err error) {
	cond := g.conditions(size)
	for _, k := range installed(g.kinds...) {
		s, err := c.start(ctx, k, setting{cores: cond.cores})
		defer s.close()
		if err == nil && cond.held > 0 && !k.noLocks {
			err = s.holdAll(ctx, cond.held)
		}
		r := &row{kind: k, load: cond.Workload, err: err}
		if k.noLocks && cond.Contended {
			// Handovers are sequential, like the requests of a single connection.
			r.load = load.Workload{Connections: 1, InFlight: 1}
		}
		r.measure = func(ctx context.Context, d time.Duration) (*sample, error) {
			return s.measureUnder(ctx, cond, r.load, d)
		}
		rows = append(rows, r)
	}
	// CPU time varies less than the other figures, so shorter slices suffice.
	return rows, c.alternate(ctx, rows, c.slice/4)
}

func (s *service) measureUnder(ctx context.Context, cond conditions, w load.Workload, d time.Duration) (*sample, error) {
	opened, err := s.openConns(ctx, w, func(i int) load.ConnConfig {
		config := load.ConnConfig{Number: i, Prefix: strings.Repeat("k", cond.keyPadding)}
		if w.Contended {
			config.Number = 0
		}
		return config
	})
	defer opened.close()
	if err != nil {
		return nil, err
	}
	if w.Contended {
		var contest load.Contest
		return s.drive(ctx, opened, d, contest.Stop, func(int) load.Script { return contest.NewContender() })
	}
	script := &keyCycle{keys: max(cond.held/(w.Connections*w.InFlight), 1)}
	return s.drive(ctx, opened, d, script.Stop, func(int) load.Script { return script })
}

func (c *comparer) printGrowth(g growth, steps [][]*row) {
	headers := []string{"server CPU µs/pair"}
	for _, size := range g.sizes {
		headers = append(headers, sizeText(size))
	}
	t := newMarkdownTable(c.out, fmt.Sprintf("More %s (%s)", g.parameter, g.fixed), headers...)
	defer t.end()
	for i, first := range steps[0] {
		cells := []string{first.name(g.conditions(g.sizes[0]).Workload)}
		for _, rows := range steps {
			if r := rows[i]; r.err != nil {
				cells = append(cells, c.failure(r.kind, r.err))
			} else {
				cells = append(cells, r.cpuPerPair().spread())
			}
		}
		t.row(cells...)
	}
}

// sizeText formats a size with the suffix k or M if that is exact.
func sizeText(size int) string {
	scaled, unit := thousands(float64(size))
	if scaled*10 != math.Trunc(scaled*10) {
		return strconv.Itoa(size)
	}
	return strconv.FormatFloat(scaled, 'f', -1, 64) + unit
}
