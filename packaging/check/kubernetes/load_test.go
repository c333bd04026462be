package kubernetes

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/packaging/check/sandbox"
)

// underLoad makes a change while workers compete for a lock. No run may fail or overlap another.
// Two workers dial the Service, and the third dials addresses.
func (n *namespace) underLoad(addresses string, change func()) {
	n.t.Helper()
	n.pipe(strings.ReplaceAll(read(n.t, "testdata/load.yaml"), "ADDRESSES", addresses), "apply")
	n.run("wait", "--for=condition=Ready", "pod/load", timeout)
	n.awaitRuns(10)
	change()
	n.awaitRuns(n.runs() + 10)
	n.t.Logf("the workers made %d runs", n.runs())
	n.run("delete", "pod/load")
}

func (n *namespace) awaitRuns(want int) {
	n.t.Helper()
	sandbox.Await(n.t, func() error {
		if got := n.runs(); got < want {
			return fmt.Errorf("the workers made %d runs, want %d", got, want)
		}
		return nil
	})
}

func (n *namespace) runs() int {
	n.t.Helper()
	runs, err := countRuns(n.run("logs", "pod/load"))
	sandbox.Must(n.t, err)
	return runs
}

// countRuns returns the number of complete runs in the workers' log, or the first fault.
func countRuns(log string) (runs int, err error) {
	var latest uint64
	running := false
	lines := strings.Split(log, "\n")
	for i, line := range lines {
		event, number, _ := strings.Cut(line, " ")
		token, _ := strconv.ParseUint(number, 10, 64)
		switch {
		case event == "begin" && !running && token > latest:
			latest, running = token, true
		case event == "end" && running && token == latest:
			running = false
			runs++
		case event == "begin" || event == "end" || event == "failed":
			around := lines[max(0, i-5):min(len(lines), i+5)]
			return runs, fmt.Errorf("the workers logged %q in:\n%s", line, strings.Join(around, "\n"))
		}
	}
	return runs, nil
}

func TestFaultsInTheWorkersLogAreFound(t *testing.T) {
	for _, log := range []string{"begin 1\nbegin 2", "begin 2\nend 2\nbegin 1", "begin 2\nend 1", "begin 1\nend 1\nfailed 69"} {
		if _, err := countRuns(log); err == nil {
			t.Errorf("found no fault in %q", log)
		}
	}
}
