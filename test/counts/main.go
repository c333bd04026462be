// Counts fails if the working tree does more work for a request than a recorded commit. Run it as
// .ci/counts, which selects the release of Go.
//
// Times drift with the machine, so it compares counts. It builds the program in the folder subject
// against both trees, and runs it under Valgrind. The load waits for all replies before it sends
// more, so the node does the same work at any speed. Each count comes from many short windows
// after a warm-up. That leaves out the start, timers, and work that only few requests do, such as a
// compaction.
//
// record.json has the commit, the margins, and the commit's own counts for a clone that lacks it. Such a
// clone fails if the counts are from another Go release or architecture. The margins are wider for the
// loads in which goroutines race. After a gain, or a loss that you accept, commit your work, run
// ".ci/counts -record HEAD", and commit that file.
//
// The counts leave out waiting. They show neither cache misses nor contention, which need the benchmarks.
package main

import (
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"runtime"
)

// platform names what recorded counts depend on, besides the code.
var platform = runtime.Version() + " " + runtime.GOOS + "/" + runtime.GOARCH

func main() {
	log.SetFlags(0)
	commit := flag.String("record", "", "measure this `commit`, and write it to "+recordPath)
	flag.Parse()
	if flag.NArg() > 0 {
		log.Fatalf("counts: unexpected argument %q; write nothing, or -record COMMIT", flag.Arg(0))
	}
	if err := run(*commit); err != nil {
		log.Fatal("counts: ", err)
	}
}

func run(commit string) error {
	r, err := readRecord(recordPath)
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "counts")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	if commit != "" {
		return moveRecord(r, commit, dir)
	}
	return check(r, dir)
}

// check compares the working tree with the record.
func check(r record, dir string) error {
	var before results
	var errBefore error
	done := make(chan struct{})
	go func() {
		defer close(done)
		before, errBefore = baseline(r, filepath.Join(dir, "before"))
	}()
	now, err := measureTree(".", filepath.Join(dir, "now"))
	<-done
	if err := errors.Join(errBefore, err); err != nil {
		return err
	}
	return compare(os.Stdout, before, now, r)
}

// baseline measures the recorded commit on this machine. If the clone lacks it, baseline returns the
// recorded counts, provided that they are comparable.
func baseline(r record, dir string) (results, error) {
	if commit, err := resolve(r.Commit); err == nil {
		fmt.Printf("Measuring the working tree and commit %s with %s.\n", commit, platform)
		return measureCommit(commit, dir)
	}
	if r.Platform != platform {
		return nil, fmt.Errorf("this clone lacks commit %s, and its recorded counts are from %s, not %s; run 'git fetch --unshallow', or '%s'",
			r.Commit, r.Platform, platform, recordCommand)
	}
	fmt.Printf("This clone lacks commit %s, so the working tree is compared with its recorded counts.\n", r.Commit)
	return r.results(), nil
}

// moveRecord records another commit, and shows how it differs from the last.
func moveRecord(r record, name, dir string) error {
	commit, err := resolve(name)
	if err != nil {
		return err
	}
	now, err := measureCommit(commit, dir)
	if err != nil {
		return err
	}
	printTable(os.Stdout, rowsOf(r.results(), now, r))
	r.Commit, r.Platform, r.Counts = commit, platform, now.totals()
	if err := r.write(recordPath); err != nil {
		return err
	}
	fmt.Printf("\nRecorded %s. Commit %s, and give the reason for any count that grew.\n", commit, recordPath)
	return nil
}
