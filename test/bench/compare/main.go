package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"regexp"
	"runtime"
	"slices"
	"syscall"
	"time"

	"github.com/caddylock/caddylock/caddymodule/load"
)

// The environment that makes this program one of the servers that it measures.
const (
	roleVariable = "CADDYLOCK_COMPARE_ROLE"
	roleLocks    = "locks"
	roleEcho     = "echo"
)

func main() {
	if err := play(os.Getenv(roleVariable)); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func play(role string) error {
	switch role {
	case roleLocks:
		serveLocks()
		return nil
	case roleEcho:
		return serveEcho(os.Args[1:])
	}
	o, err := parseFlags()
	if err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	return run(ctx, o, os.Stdout)
}

func parseFlags() (o options, err error) {
	name := flag.String("run", ".", "measure what `regexp` matches: 8x64, tls/, grow/, tail, held, crash …")
	flag.IntVar(&o.rounds, "rounds", 5, "how often each service is measured, in turn with the others")
	flag.DurationVar(&o.slice, "slice", time.Second, "how long each time")
	flag.IntVar(&o.locks, "locks", 1_000_000, "how many are held at once, to see what they cost")
	flag.IntVar(&o.clients, "clients", load.MaxLanes, "up to how many connections, and clients that want one key, there are")
	flag.StringVar(&o.serverCores, "server-cores", "", "the `list` of cores that the servers may use, as taskset takes it; all by default")
	flag.IntVar(&o.moves, "moves", 5, "how often an active node is killed, and how often one hands off")
	flag.StringVar(&o.plot, "plot", "comparison.svg", "the `file` of the plot of the first seven")
	flag.StringVar(&o.curves, "curves", "growth.svg", "the `file` of the plot of grow/ and tail")
	flag.Parse()
	if min(o.rounds, o.locks, o.clients, o.moves) < 1 || o.slice <= 0 {
		return o, errors.New("-rounds, -slice, -locks, -clients and -moves must be above 0")
	}
	if o.clients > load.MaxLanes {
		return o, fmt.Errorf("-clients may be %d at most", load.MaxLanes)
	}
	if o.run, err = regexp.Compile(*name); err != nil {
		return o, fmt.Errorf("-run: %w", err)
	}
	return o, nil
}

// run measures and prints everything that the options want.
func run(ctx context.Context, o options, out io.Writer) error {
	if runtime.GOMAXPROCS(0) < 2 {
		runtime.GOMAXPROCS(2) // The load generator runs in event loops. There are none for one.
	}
	dir, err := os.MkdirTemp("", "compare")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	id, err := newIdentity(dir)
	if err != nil {
		return err
	}
	c := &comparer{options: o, out: out, dir: dir}
	c.introduce()
	for i, what := range comparisons(id) {
		tables, err := c.compare(ctx, what)
		if err != nil {
			return err
		}
		if i > 0 || !slices.ContainsFunc(tables, table.isMeasured) {
			continue
		}
		if err := writePlot(c.plot, tables); err != nil {
			return err
		}
		fmt.Fprintf(out, "\nThese are plotted in %s.\n", c.plot)
	}
	if err := c.drawCurves(ctx); err != nil {
		return err
	}
	if err := c.held(ctx); err != nil {
		return err
	}
	if err := c.failover(ctx); err != nil {
		return err
	}
	if c.failures > 0 {
		return fmt.Errorf("%d measurements failed", c.failures)
	}
	return nil
}
