package clustertest

import (
	"flag"
	"os/exec"
	"regexp"
	"testing"

	"github.com/caddylock/caddylock/test/mutants"
	"github.com/caddylock/caddylock/test/poll"
)

var flagLoops = flag.Bool("cluster.loops", false, "run the tests again with a patched caddy that keeps changing its number of event loops")

var loopsSample = regexp.MustCompile(`(?m)^caddy_lock_event_loops \d+`)

// A node adds event loops only under heavy load on a large machine, so the other tests meet just one.
func TestClustersWithChangingLoops(t *testing.T) {
	if !*flagLoops {
		t.Skip("compiles a patched caddy; enable it with -cluster.loops")
	}
	patch := mutants.Combine(mutants.Load(t, "testdata/loops.txt")...)
	patched := Build(t, patch.Overlay(t, "../..", t.TempDir()))

	t.Run("the number changes", func(t *testing.T) {
		cluster := Start(t, Config{Size: 2, Binaries: []string{patched}})
		seen := make(map[string]bool)
		poll.Until(t, "a node has used three numbers of loops", func() bool {
			seen[loopsSample.FindString(cluster.Nodes[0].metrics())] = true
			return len(seen) >= 3
		})
	})

	t.Run("the other tests pass", func(t *testing.T) {
		// The patch sets GOMAXPROCS and the number of loops, which are all that the skipped test looks at.
		const skip = "-test.skip=^TestProcessOnOneCoreRaisesGOMAXPROCSOnlyForAnEventLoop$"
		tests := exec.CommandContext(t.Context(), patched, "-test.timeout=15m", skip)
		tests.Env = append(tests.Environ(), "CADDYLOCK_FULL_TESTS=ci", "CADDYLOCK_BINARY=")
		if out, err := tests.CombinedOutput(); err != nil {
			t.Errorf("%v\n%s", err, out)
		}
	})
}
