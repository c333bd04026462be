package main

import (
	"errors"
	"fmt"
	"runtime"
	"strings"
)

// cores adds the tables of the model for 16 and 64 cores. Its benchmark needs the node's internal
// packages, so it lives beside them, and always measures the working tree.
func (s *suite) cores() {
	const name = "the model for more cores"
	if runtime.GOMAXPROCS(0) < 2 {
		s.fail(name, "", fmt.Errorf("%w, because it needs two cores", errMissing))
		return
	}
	printed, err := output(s.ctx, s.root, "go", "test", "./replication", "-run", "^$", "-bench", "Cores", "-benchtime", "1x")
	if err == nil && !strings.Contains(printed, "\n|---") {
		err = errors.New("it printed no table:\n" + printed)
	}
	if err != nil {
		s.fail(name, "BenchmarkCores", err)
		return
	}
	var t *table
	for line := range strings.Lines(printed) {
		cells := strings.Split(strings.Trim(line, "| \n"), " | ")
		switch {
		case !strings.HasPrefix(line, "|"):
			t = nil
		case t == nil:
			t = s.table("More cores: "+cells[0], cells...)
		case !strings.HasPrefix(line, "|---"):
			t.add(cells[0], cells[1:]...)
		}
	}
}
