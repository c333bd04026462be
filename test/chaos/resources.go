//go:build linux

package chaos

import (
	"fmt"
	"net/http"
	"os"
	"strings"

	"github.com/caddylock/caddylock/test/clustertest"
	"github.com/caddylock/caddylock/test/poll"
)

// usage is the resource usage of an idle process.
type usage struct{ descriptors, goroutines, heap int }

// allowance is how much a process may grow during a run. It covers redialled peer links, Caddy's
// caches and the replication log.
var allowance = usage{descriptors: 10, goroutines: 30, heap: 48 << 20}

// measure returns a node's usage after a garbage collection.
func measure(n *clustertest.Node) (u usage, err error) {
	files, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", n.Pid()))
	if err != nil {
		return u, err
	}
	u.descriptors = len(files)
	if u.heap, err = profileValue(n, "/debug/pprof/heap?gc=1&debug=1", "# HeapAlloc = "); err != nil {
		return u, err
	}
	u.goroutines, err = profileValue(n, "/debug/pprof/goroutine?debug=1", "goroutine profile: total ")
	return u, err
}

// profileValue returns the number that follows label in a response of the admin endpoint.
func profileValue(n *clustertest.Node, uri, label string) (value int, err error) {
	answer, err := n.AdminRequest(clustertest.Timeout, http.MethodGet, uri, "")
	if err != nil {
		return 0, err
	}
	_, rest, _ := strings.Cut(answer, label)
	if _, err = fmt.Sscan(rest, &value); err != nil {
		return 0, fmt.Errorf("%s has no number after %q", uri, label)
	}
	return value, nil
}

// checkAgainst returns an error if u exceeds the initial usage by more than the allowance.
func (u usage) checkAgainst(first usage) error {
	if u.descriptors > first.descriptors+allowance.descriptors ||
		u.goroutines > first.goroutines+allowance.goroutines || u.heap > first.heap+allowance.heap {
		return fmt.Errorf("usage is %+v, at first it was %+v", u, first)
	}
	return nil
}

// idleUsage returns the highest usage of each resource among the idle nodes.
func (bed *testbed) idleUsage() (peak usage) {
	bed.tb.Helper()
	for _, n := range bed.cluster.Nodes {
		u, err := measure(n)
		if err != nil {
			bed.tb.Fatal(err)
		}
		peak = usage{max(peak.descriptors, u.descriptors), max(peak.goroutines, u.goroutines), max(peak.heap, u.heap)}
	}
	return peak
}

// awaitIdle waits until the nodes' usage is back at its initial level.
func (bed *testbed) awaitIdle() {
	bed.tb.Helper()
	first := bed.firstUsage
	poll.UntilNil(bed.tb, func() error { return bed.idleUsage().checkAgainst(first) })
	bed.tb.Logf("idle usage: %+v at first, %+v now", first, bed.idleUsage())
}
