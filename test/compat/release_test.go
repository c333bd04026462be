package compat

import (
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/caddylock/caddylock/test/effort"
)

// release is a commit whose nodes and clients must work with the current ones.
type release struct {
	commit      string
	modes       []string
	sharedLocks bool

	once   sync.Once
	binary string
	err    error
}

var (
	// firstRelease knows neither shared locks, nor the journal, nor the quorum.
	firstRelease = &release{commit: "034df0c", modes: []string{"async", "sync"}}
	releases     = []*release{
		firstRelease,
		{commit: "c93b360", modes: []string{"async", "sync", "quorum"}, sharedLocks: true},
	}
)

const repository = "../.."

// eachRelease runs a parallel subtest for each release.
func eachRelease(t *testing.T, test func(t *testing.T, r *release)) {
	for _, r := range releases {
		t.Run(r.commit, func(t *testing.T) {
			t.Parallel()
			test(t, r)
		})
	}
}

// eachMode runs a parallel subtest for each replication mode of each release. Only a full run has
// other modes than the quick ones.
func eachMode(t *testing.T, quick []string, test func(t *testing.T, r *release, mode string)) {
	eachRelease(t, func(t *testing.T, r *release) {
		for _, mode := range effort.Of(quick, r.modes) {
			if !slices.Contains(r.modes, mode) {
				continue
			}
			t.Run(mode, func(t *testing.T) {
				t.Parallel()
				test(t, r, mode)
			})
		}
	})
}

// program returns a binary of the release, which can run as caddy or as a set of clients. It skips
// the test unless the run is a full one, in a clone that has the commit.
func (r *release) program(t *testing.T) string {
	t.Helper()
	effort.SkipUnlessFull(t, "compiles an earlier release")
	if exec.Command("git", "cat-file", "-e", r.commit+"^{commit}").Run() != nil {
		t.Skipf("NOT CHECKED: the history of this clone lacks commit %s, so its program cannot be built; fetch all of it", r.commit)
	}
	r.once.Do(func() {
		var stderr strings.Builder
		build := exec.Command("sh", "build.sh", r.commit)
		build.Stderr = &stderr
		source, err := build.Output()
		if r.binary = strings.TrimSpace(string(source)) + "/caddy.test"; err != nil {
			r.err = fmt.Errorf("building the program of %s: %w\n%s", r.commit, err, &stderr)
		}
	})
	if r.err != nil {
		t.Fatal(r.err)
	}
	return r.binary
}
