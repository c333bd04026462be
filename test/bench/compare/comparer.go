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

	"github.com/caddylock/caddylock/caddymodule/load"
)

// options are those of the command line.
type options struct {
	run    *regexp.Regexp
	rounds int
	slice  time.Duration
	locks  int
	// clients is how many connections there are at most, but for what comparisons name.
	clients int
	// serverCores is a list for taskset; "" stands for all.
	serverCores string
	moves       int
	plot        string
	// curves is the file of the other plot.
	curves string
}

// comparer measures what was chosen and writes down what comes of it.
type comparer struct {
	options
	out io.Writer
	// dir is for all that is kept meanwhile.
	dir string
	// failures counts what was to be measured of this program's servers and was not.
	failures int
}

// row is what was measured of one service.
type row struct {
	kind    kind
	service *service
	load    load.Workload
	measure measurement
	samples []*sample
	err     error // why there is nothing more
}

// measurement puts a load on a service for a time.
type measurement func(ctx context.Context, d time.Duration) (*sample, error)

// table is what was measured by one workload.
type table struct {
	workload
	load load.Workload
	rows []*row
}

// isMeasured reports whether there is something to plot.
func (t table) isMeasured() bool {
	return slices.ContainsFunc(t.rows, func(r *row) bool { return r.err == nil })
}

// chosen returns the workloads that the command line wants.
func (c *comparer) chosen(workloads []workload) (chosen []workload) {
	for _, w := range workloads {
		if c.run.MatchString(w.name) {
			chosen = append(chosen, w)
		}
	}
	return chosen
}

// compare carries a comparison out, prints its tables, and returns them.
func (c *comparer) compare(ctx context.Context, what comparison) (tables []table, err error) {
	workloads := c.chosen(what.workloads)
	if len(workloads) == 0 {
		return nil, nil
	}
	var rows []row
	for _, k := range installed(what.kinds...) {
		s, err := c.start(ctx, k, what.setting)
		defer s.close()
		rows = append(rows, row{kind: k, service: s, err: err})
	}
	for _, w := range workloads {
		t := table{workload: w}
		if t.load, err = load.ParseWorkload(path.Base(w.name)); err != nil {
			return nil, err
		}
		for _, r := range rows {
			r.load = r.kind.workload(t.load)
			r.measure = func(ctx context.Context, d time.Duration) (*sample, error) {
				return r.service.measure(ctx, r.load, d)
			}
			t.rows = append(t.rows, &r)
		}
		c.begin(w.name)
		c.alternate(ctx, t.rows, c.slice)
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		c.print(t)
		tables = append(tables, t)
	}
	return tables, nil
}

// start starts a service. It has to be closed also if it failed.
func (c *comparer) start(ctx context.Context, k kind, what setting) (*service, error) {
	s := &service{setting: what, on: c.serverCores}
	var err error
	if s.dir, err = os.MkdirTemp(c.dir, ""); err == nil {
		err = k.start(ctx, s)
	}
	if err != nil {
		err = fmt.Errorf("starting %s: %w", k.name, err)
	}
	return s, err
}

// alternate measures one slice of each in turn, and another one is first each time. The first
// slices, shorter ones, warm up and do not count.
func (c *comparer) alternate(ctx context.Context, rows []*row, slice time.Duration) {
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
}

// print writes a table.
func (c *comparer) print(t table) {
	unit := "pair"
	if t.load.Contended {
		unit = "handover"
	}
	heads := []string{"", unit + "s/s", "p50 µs", "p99 µs", "p99.9 µs", "server CPU µs/" + unit}
	// Of many keys a client gets too few for the ratio to say something.
	fairness := t.load.Contended && t.load.Keys == 0
	if fairness {
		heads = append(heads, "most/least of a client")
	}
	text := newText(c.out, t.title, heads...)
	defer text.end()
	for _, r := range t.rows {
		if r.err != nil {
			text.row(r.name(t.load), c.failure(r.kind, r.err))
			continue
		}
		cells := []string{
			r.name(t.load),
			of(r.samples, func(s *sample) float64 { return s.Rate() }).spread(),
			short(of(r.samples, func(s *sample) float64 { return micros(s.Latency.P50) }).median()),
			short(of(r.samples, func(s *sample) float64 { return micros(s.Latency.P99) }).median()),
			short(of(r.samples, func(s *sample) float64 { return micros(s.Latency.P999) }).median()),
			of(r.samples, (*sample).cpuEach).spread(),
		}
		if fairness {
			cells = append(cells, short(of(r.samples, (*sample).fairness).median()))
		}
		text.row(cells...)
	}
}

// begin says what is measured from now on, to who waits for it.
func (c *comparer) begin(name string) { fmt.Fprintln(os.Stderr, "measuring", name) }

// failure is what a table says of one. Others may fail: etcd takes so long for many requests
// on a slow disk that it gives them up.
func (c *comparer) failure(k kind, err error) string {
	if k.program == "" {
		c.failures++
	}
	return "failed: " + strings.ReplaceAll(err.Error(), "\n", "; ")
}

// name says also what a service did if that was not the same as for the others.
func (r *row) name(w load.Workload) string {
	if r.load == w {
		return r.kind.name
	}
	return r.kind.name + ", " + r.load.String()
}

// introduce says who takes part, who does not, and why.
func (c *comparer) introduce() {
	where := fmt.Sprintf("the %d cores of this machine", runtime.NumCPU())
	if c.serverCores != "" {
		where = fmt.Sprintf("core %s, with %d for the load generator", c.serverCores, runtime.NumCPU())
	}
	fmt.Fprintf(c.out, "caddylock beside others, on %s. Medians of %d times %s, and from the least to the greatest.\n",
		where, c.rounds, c.slice)
	for _, k := range []kind{redisKind, etcdKind} {
		if k.installed() {
			fmt.Fprintf(c.out, "%s is %s.\n", k.name, k.version())
		} else {
			fmt.Fprintf(c.out, "%s takes no part: no %s is installed (with Debian: apt-get install %s).\n", k.name, k.program, k.debian)
		}
	}
}
