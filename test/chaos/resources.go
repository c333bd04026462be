//go:build linux

package chaos

import (
	"fmt"
	"net/http"
	"os"
	"strings"

	"github.com/caddylock/caddylock/test/clustertest"
)

// usage is what a process needs while nobody uses it.
type usage struct{ descriptors, goroutines, heap int }

// allowance is what a process may need more than at first: for connections to its peers
// that it makes anew, for what Caddy caches, and for the log that it keeps for standbys.
var allowance = usage{descriptors: 10, goroutines: 30, heap: 48 << 20}

// measure collects the process's garbage first.
func measure(n *clustertest.Node) (u usage, err error) {
	files, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", n.Pid()))
	if err != nil {
		return u, err
	}
	u.descriptors = len(files)
	if u.heap, err = figure(n, "/debug/pprof/heap?gc=1&debug=1", "# HeapAlloc = "); err != nil {
		return u, err
	}
	u.goroutines, err = figure(n, "/debug/pprof/goroutine?debug=1", "goroutine profile: total ")
	return u, err
}

// figure returns the number behind a label in what the admin endpoint answers.
func figure(n *clustertest.Node, uri, label string) (value int, err error) {
	answer, err := n.Ask(clustertest.Patience, http.MethodGet, uri, "")
	if err != nil {
		return 0, err
	}
	_, rest, _ := strings.Cut(answer, label)
	if _, err = fmt.Sscan(rest, &value); err != nil {
		return 0, fmt.Errorf("%s says nothing of %q", uri, label)
	}
	return value, nil
}

// checkAgainst wants a process not to need more than at first.
func (u usage) checkAgainst(first usage) error {
	if u.descriptors > first.descriptors+allowance.descriptors ||
		u.goroutines > first.goroutines+allowance.goroutines || u.heap > first.heap+allowance.heap {
		return fmt.Errorf("it needs %+v, at first it was %+v", u, first)
	}
	return nil
}
