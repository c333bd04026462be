//go:build unix

// Mutation runs gremlins (https://github.com/go-gremlins/gremlins) over the packages that
// can be tested without a cluster. It fails if a mutant survives the package's short
// tests and is not listed in the folder equivalent. Run it in the module's directory:
//
//	go run ./test/mutation                           # all mutants
//	go run ./test/mutation lockcore client/renew.go  # some packages or files
//	go run ./test/mutation -since main -sample 30    # a sample of a change
//
// Gremlins finds and applies the mutations. This command adds the sample, the list of
// equivalent mutants, and limits for tests that a mutant sends into an endless loop.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"slices"
	"syscall"
	"time"
)

// packages are the folders whose code is mutated.
var packages = []string{"lockcore", "lockcore/wire", "lockcore/wire/input", "replication/role", "client", "client/fence"}

type options struct {
	selection
	workers, tries int
	limit          time.Duration
}

func main() {
	if filepath.Base(os.Args[0]) == "go" {
		os.Exit(goCommand(os.Args[1:]))
	}
	var o options
	flag.StringVar(&o.since, "since", "", "only packages changed since this `commit`; a sample takes changed lines first")
	flag.StringVar(&o.again, "again", "", "only the survivors in this `file`, the output of an earlier run")
	flag.IntVar(&o.sample, "sample", 0, "try this many mutants (default all)")
	flag.StringVar(&o.seed, "seed", "", "any text; the same seed gives the same sample")
	flag.IntVar(&o.workers, "workers", runtime.NumCPU(), "mutants tested at a time")
	flag.IntVar(&o.tries, "tries", 1, "how often the tests must pass for a mutant to survive")
	flag.DurationVar(&o.limit, "limit", 24*time.Hour, "stop testing after this time, and say how many mutants were not tried")
	flag.Parse()
	o.paths = flag.Args()
	if err := run(o); err != nil {
		fmt.Fprintln(os.Stderr, "mutation:", err)
		os.Exit(1)
	}
}

func run(o options) error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	dir, err := os.MkdirTemp("", "mutation")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	tool, err := installGremlins(dir, o)
	if err != nil {
		return err
	}
	chosen, err := o.choose(ctx, tool)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, o.limit)
	defer cancel()
	survivors := 0
	for _, pkg := range packages {
		mutants := slices.DeleteFunc(slices.Clone(chosen), func(m mutant) bool { return m.pkg() != pkg })
		if len(mutants) == 0 {
			continue
		}
		score := score{out: os.Stdout, total: len(mutants)}
		if err := tool.test(ctx, mutants, score.add); err != nil && !errors.Is(ctx.Err(), context.DeadlineExceeded) {
			return err
		}
		fmt.Printf("%s: %s\n", pkg, score)
		survivors += score.survived
	}
	if survivors > 0 {
		return fmt.Errorf("%d mutants survived: write tests that kill them, or say in %s why they have no effect", survivors, equivalentDir)
	}
	return nil
}
