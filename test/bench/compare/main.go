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
	"syscall"
	"time"

	"github.com/caddylock/caddylock/internal/load"
)

// roleVariable makes this program run as one of the servers that it measures.
const (
	roleVariable = "CADDYLOCK_COMPARE_ROLE"
	roleLocks    = "locks"
	roleEcho     = "echo"
)

func main() {
	if err := runRole(os.Getenv(roleVariable)); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func runRole(role string) error {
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
	name := flag.String("run", ".", "run the measurements that match `regexp`: library/, 8x64, tls/, grow/, tail, held, crash …")
	flag.IntVar(&o.rounds, "rounds", 5, "number of slices per service")
	flag.DurationVar(&o.slice, "slice", time.Second, "length of a slice")
	flag.IntVar(&o.locks, "locks", 1_000_000, "number of held locks in held, tail and grow/locks")
	flag.IntVar(&o.clients, "clients", load.MaxConns, "greatest number of connections in grow/")
	flag.StringVar(&o.serverCores, "server-cores", "", "taskset `list` of the servers' cores (default all)")
	flag.IntVar(&o.moves, "moves", 5, "number of repetitions of crash and handoff")
	flag.Parse()
	if min(o.rounds, o.locks, o.clients, o.moves) < 1 || o.slice <= 0 {
		return o, errors.New("-rounds, -slice, -locks, -clients and -moves must be above 0")
	}
	if o.clients > load.MaxConns {
		return o, fmt.Errorf("-clients must be at most %d", load.MaxConns)
	}
	if o.run, err = regexp.Compile(*name); err != nil {
		return o, fmt.Errorf("-run: %w", err)
	}
	return o, nil
}

// run runs and prints the selected measurements.
func run(ctx context.Context, o options, out io.Writer) error {
	if runtime.GOMAXPROCS(0) < 2 {
		runtime.GOMAXPROCS(2) // The load generator needs an event loop, which needs two.
	}
	dir, err := os.MkdirTemp("", "compare")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	cert, err := newCertificate(dir)
	if err != nil {
		return err
	}
	c := &comparer{options: o, out: out, dir: dir}
	c.printIntro()
	if err := c.compareLibraries(ctx); err != nil {
		return err
	}
	for _, comp := range comparisons(cert) {
		if err := c.compare(ctx, comp); err != nil {
			return err
		}
	}
	if err := c.grow(ctx); err != nil {
		return err
	}
	if err := c.tail(ctx); err != nil {
		return err
	}
	if err := c.memory(ctx); err != nil {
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
