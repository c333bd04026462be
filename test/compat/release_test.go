package compat

import (
	_ "embed"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/caddylock/caddylock/internal/version"
	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/platform"
)

// release is a commit whose stored data the current code must open.
type release struct {
	number, commit string
	// build compiles the release once, and returns the path of its program.
	build func() (string, error)
}

// releaseList has the number and the commit of each release, the oldest first.
//
//go:embed releases.txt
var releaseList string

var (
	releases = parseReleases(releaseList)
	// lastRelease is the one whose nodes and clients must work with the current ones.
	lastRelease = releases[len(releases)-1]
)

const repository = "../.."

func parseReleases(list string) (all []*release) {
	for line := range strings.Lines(list) {
		number, commit, _ := strings.Cut(strings.TrimSpace(line), " ")
		build := sync.OnceValues(func() (string, error) { return buildProgram(commit) })
		all = append(all, &release{number, commit, build})
	}
	return all
}

// since returns the release with this number and all later ones.
func since(number string) []*release {
	return releases[slices.IndexFunc(releases, func(r *release) bool { return r.number == number }):]
}

// toRestore selects among the releases that have recorded a kind of data. A full run takes them all. Any
// other takes the first, the last, and those with the given numbers, which brought a new format of it.
func toRestore(recorded []*release, newFormats ...string) []*release {
	var sample []*release
	for i, r := range recorded {
		if i == 0 || i == len(recorded)-1 || slices.Contains(newFormats, r.number) {
			sample = append(sample, r)
		}
	}
	return effort.Of(sample, recorded)
}

func TestReleasesAscendToTheCurrentNumber(t *testing.T) {
	t.Parallel()
	later := version.Number
	for _, r := range slices.Backward(releases) {
		number := r.number + ".0"
		if sortable(number) >= sortable(later) {
			t.Errorf("release %s does not precede %s; sort releases.txt, or raise the number in internal/version", r.number, later)
		}
		later = number
	}
}

// eachRelease runs a parallel subtest for each release.
func eachRelease(t *testing.T, list []*release, test func(t *testing.T, r *release)) {
	for _, r := range list {
		t.Run(r.number, func(t *testing.T) {
			t.Parallel()
			test(t, r)
		})
	}
}

// eachMode runs a parallel subtest for each replication mode.
func eachMode(t *testing.T, test func(t *testing.T, mode string)) {
	for _, mode := range []string{"async", "sync", "quorum"} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			test(t, mode)
		})
	}
}

// eachOrder runs two parallel subtests, which get the last release's program and the current one in
// either order.
func eachOrder(t *testing.T, test func(t *testing.T, first, second string)) {
	t.Run("the earlier release first", func(t *testing.T) {
		t.Parallel()
		test(t, lastRelease.program(t), "")
	})
	t.Run("the current code first", func(t *testing.T) {
		t.Parallel()
		test(t, "", lastRelease.program(t))
	})
}

// program returns a binary of the release, which can run as caddy or as a set of clients. It skips
// the test unless the run is a full one, in a clone that has the commit.
func (r *release) program(t *testing.T) string {
	t.Helper()
	effort.SkipUnlessFull(t, "compiles an earlier release")
	platform.SkipOnWindows(t, "builds with a shell script")
	if exec.Command("git", "cat-file", "-e", r.commit+"^{commit}").Run() != nil {
		t.Skipf("NOT CHECKED: release %s needs git and a clone with commit %s; fetch the whole history", r.number, r.commit)
	}
	binary, err := r.build()
	if err != nil {
		t.Fatal(err)
	}
	return binary
}

func buildProgram(commit string) (string, error) {
	var stderr strings.Builder
	build := exec.Command("sh", "build.sh", commit)
	build.Stderr = &stderr
	source, err := build.Output()
	if err != nil {
		return "", fmt.Errorf("building the program of %s: %w\n%s", commit, err, &stderr)
	}
	return strings.TrimSpace(string(source)) + "/caddy.test", nil
}
