// Command branches counts how often the simulator runs each branch of the cluster code.
//
//	go run ./replication/sim/branches [-all] [-rarest n]
//
// It builds the simulator's tests with Go's coverage counters and runs the stories and the fixed
// seeds. It fails if a branch never ran and is not listed in unreached.txt, or if an entry of that
// list is stale. Run it in the root of the repository.
package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"strings"
)

// scope matches the files whose branches are counted. Each pattern must match a file.
var scope = []string{
	// Roles.
	"replication/role/*.go",
	"replication/cluster/*.go",
	"replication/agreement/*.go",
	"replication/service/*.go",
	"replication/upgrade/*.go",
	// Replication.
	"lockcore/follow.go",
	"replication/oplog/*.go",
	"replication/logship/*.go",
	"replication/outbox/barriers.go",
	// Merging after a partition or a restart.
	"lockcore/merge.go",
	"replication/reconcile/*.go",
}

const (
	simulator = "replication/sim"
	listFile  = simulator + "/branches/unreached.txt"
)

func main() {
	all := flag.Bool("all", false, "print every branch, in source order")
	rarest := flag.Int("rarest", 15, "how many of the rarest branches to print")
	flag.Parse()
	if err := run(*all, *rarest); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(all bool, rarest int) error {
	repository := os.DirFS(".")
	text, err := os.ReadFile(listFile)
	if err != nil {
		return fmt.Errorf("run this command in the root of the repository: %w", err)
	}
	listed, err := parseList(string(text))
	if err != nil {
		return fmt.Errorf("%s: %w", listFile, err)
	}
	files, err := sourceFiles(repository, scope)
	if err != nil {
		return err
	}
	counted, err := measure(files)
	if err != nil {
		return err
	}
	branches, err := findBranches(repository, files, counted)
	if err != nil {
		return err
	}
	fmt.Print(report(branches, all, rarest))
	if problems := append(listed.compare(branches), listed.missingTests(repository)...); len(problems) > 0 {
		return errors.New("\n" + strings.Join(problems, "\n") +
			"\n\nWrite a story for a branch that never ran. If the simulator cannot reach it, say why in " + listFile + ".")
	}
	return nil
}
