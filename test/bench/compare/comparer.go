package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"path"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/caddylock/caddylock/internal/load"
)

// options holds the command-line flags.
type options struct {
	run    *regexp.Regexp
	rounds int
	slice  time.Duration
	locks  int
	// clients is the greatest number of connections in the grow/ measurements.
	clients int
	// serverCores is a CPU list for taskset, or "" for all cores.
	serverCores string
	moves       int
}

// comparer runs the selected measurements and prints their results.
type comparer struct {
	options
	out io.Writer
	// dir is a temporary directory for the services.
	dir string
	// failures counts the failed measurements of caddylock and the echo server.
	failures int
}

// row holds the samples of one service.
type row struct {
	kind    kind
	service *service
	load    load.Workload
	measure measurement
	samples []*sample
	err     error // the error that ended the measurement
}

func (r *row) rates() figures      { return collect(r.samples, (*sample).Rate) }
func (r *row) cpuPerPair() figures { return collect(r.samples, (*sample).cpuPerPair) }

// measurement puts load on a service for d.
type measurement func(ctx context.Context, d time.Duration) (*sample, error)

// table holds the results of one scenario.
type table struct {
	scenario
	load load.Workload
	rows []*row
}

// compare runs a comparison and prints its tables.
func (c *comparer) compare(ctx context.Context, comp comparison) (err error) {
	scenarios := slices.DeleteFunc(slices.Clone(comp.scenarios), func(s scenario) bool { return !c.run.MatchString(s.name) })
	if len(scenarios) == 0 {
		return nil
	}
	var rows []row
	for _, k := range installed(comp.kinds...) {
		s, err := c.start(ctx, k, comp.setting)
		defer s.close()
		rows = append(rows, row{kind: k, service: s, err: err})
	}
	for _, s := range scenarios {
		t := table{scenario: s}
		if t.load, err = load.ParseWorkload(path.Base(s.name)); err != nil {
			return err
		}
		for _, r := range rows {
			r.load = r.kind.closestWorkload(t.load)
			r.measure = func(ctx context.Context, d time.Duration) (*sample, error) {
				return r.service.measure(ctx, r.load, d)
			}
			t.rows = append(t.rows, &r)
		}
		c.begin(s.name)
		if err := c.alternate(ctx, t.rows, c.slice); err != nil {
			return err
		}
		c.print(t)
	}
	return nil
}

// start starts a service. The caller must close it even after an error.
func (c *comparer) start(ctx context.Context, k kind, setup setting) (*service, error) {
	s := &service{setting: setup, cpuList: c.serverCores}
	var err error
	if s.dir, err = os.MkdirTemp(c.dir, ""); err == nil {
		err = k.start(ctx, s)
	}
	if err != nil {
		err = fmt.Errorf("starting %s: %w", k.name, err)
	}
	return s, err
}

// alternate measures the rows in turn, starting each round with a different one. It discards a
// short first round, which warms up. It records failures in the rows, and returns an error only if
// ctx has ended.
func (c *comparer) alternate(ctx context.Context, rows []*row, slice time.Duration) error {
	for round := range c.rounds + 1 {
		for i := range rows {
			r := rows[(i+round)%len(rows)]
			if r.err != nil {
				continue
			}
			length := slice
			if round == 0 {
				length /= 5
			}
			var s *sample
			if s, r.err = r.measure(ctx, length); r.err == nil && round > 0 {
				r.samples = append(r.samples, s)
			}
		}
	}
	return context.Cause(ctx)
}

// print writes a table.
func (c *comparer) print(t table) {
	unit := "pair"
	if t.load.Contended {
		unit = "handover"
	}
	headers := []string{"", unit + "s/s", "p50 µs", "p99 µs", "p99.9 µs", "server CPU µs/" + unit}
	// With many keys, a client gets too few grants for the ratio to mean anything.
	fairness := t.load.Contended && t.load.Keys == 0
	if fairness {
		headers = append(headers, "fairness (most/fewest grants)")
	}
	text := newMarkdownTable(c.out, t.title, headers...)
	defer text.end()
	for _, r := range t.rows {
		if r.err != nil {
			text.row(r.name(t.load), c.failure(r.kind, r.err))
			continue
		}
		cells := []string{
			r.name(t.load),
			r.rates().spread(),
			short(collect(r.samples, func(s *sample) float64 { return micros(s.Latency.P50) }).median()),
			short(collect(r.samples, func(s *sample) float64 { return micros(s.Latency.P99) }).median()),
			short(collect(r.samples, func(s *sample) float64 { return micros(s.Latency.P999) }).median()),
			r.cpuPerPair().spread(),
		}
		if fairness {
			cells = append(cells, short(collect(r.samples, (*sample).fairness).median()))
		}
		text.row(cells...)
	}
}

// begin reports whether -run selects a measurement, and if so announces it.
func (c *comparer) begin(name string) bool {
	selected := c.run.MatchString(name)
	if selected {
		fmt.Fprintln(os.Stderr, "measuring", name)
	}
	return selected
}

// failure returns the table cell for an error. Errors of other products do not fail the run,
// because etcd times out under heavy load on a slow disk.
func (c *comparer) failure(k kind, err error) string {
	if k.program == "" {
		c.failures++
	}
	return "failed: " + strings.ReplaceAll(err.Error(), "\n", "; ")
}

// name returns the row's label. It includes the row's workload if that differs from w.
func (r *row) name(w load.Workload) string {
	if r.load == w {
		return r.kind.name
	}
	return r.kind.name + ", " + r.load.String()
}

// printIntro prints the setup, and the version of each product or how to install it.
func (c *comparer) printIntro() {
	where := fmt.Sprintf("the %d cores of this machine", runtime.NumCPU())
	if c.serverCores != "" {
		where = fmt.Sprintf("core %s, with %d for the load generator", c.serverCores, runtime.NumCPU())
	}
	_, _ = fmt.Fprintf(c.out, "Servers run on %s. Figures are the median (minimum–maximum) of %d slices of %s.\n",
		where, c.rounds, c.slice)
	for _, k := range []kind{redisKind, etcdKind} {
		if k.installed() {
			_, _ = fmt.Fprintf(c.out, "%s version: %s\n", k.name, k.version())
		} else {
			_, _ = fmt.Fprintf(c.out, "%s is skipped: %s is not installed (on Debian: apt-get install %s).\n", k.name, k.program, k.debian)
		}
	}
}
