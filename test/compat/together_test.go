package compat

import (
	"strings"
	"syscall"
	"testing"

	"github.com/caddylock/caddylock/test/clustertest"
)

// both are clients of today and of the earlier commit.
type both struct {
	t       *testing.T
	now     *clustertest.Callers
	earlier *callers
}

func call(t *testing.T, cluster *clustertest.Cluster) both {
	t.Helper()
	return both{t, clustertest.Call(t, cluster.Addrs()...), callAsEarlier(t, cluster.Addrs())}
}

func (b both) awaitGrants() {
	b.t.Helper()
	b.now.AwaitGrants()
	b.earlier.AwaitGrants()
}

func (b both) wantFlawless() {
	b.t.Helper()
	b.earlier.wantFlawless()
	if r := b.now.Stop(); len(r.Failed)+len(r.Lost)+r.Overlaps+r.Stale > 0 {
		b.t.Errorf("clients of today noticed something: %+v", r)
	}
}

// replace stops a node in good order and starts it with another program; "" is today's.
func replace(cluster *clustertest.Cluster, node *clustertest.Node, program string) {
	node.Signal(syscall.SIGTERM)
	node.WantEnd()
	node.Binary = program
	node.Start()
	cluster.AwaitWhole()
}

// A cluster is upgraded one node after the other, and one of them is put back.
func TestRollingUpgradeFromAnEarlierCommit(t *testing.T) {
	t.Parallel()
	program := earlierProgram(t)
	cluster := clustertest.Start(t, clustertest.Config{Options: "failback_delay 500ms", Binaries: []string{program, program, program}})
	clients := call(t, cluster)
	for _, node := range cluster.Nodes {
		replace(cluster, node, "")
		clients.awaitGrants()
	}
	replace(cluster, cluster.Nodes[0], program)
	clients.awaitGrants()
	clients.wantFlawless()
}

// Two nodes, one of each, hand the active role to and fro, and each crashes while it is
// active and while it follows.
func TestRollingNodesOfTwoCommitsAreOneCluster(t *testing.T) {
	t.Parallel()
	program := earlierProgram(t)
	cluster := clustertest.Start(t, clustertest.Config{
		Size: 2, Binaries: []string{program}, Options: "replication sync\nfailback_delay 1h",
	})
	clients := call(t, cluster)
	for range 2 {
		active := cluster.Active()
		standby := cluster.Others(active)[0]
		active.HandOff()
		cluster.AwaitActive(standby)
		clients.awaitGrants()
		cluster.AwaitWhole()
	}
	for range 2 {
		active := cluster.Active()
		for _, node := range []*clustertest.Node{cluster.Others(active)[0], active} {
			node.Kill()
			clients.awaitGrants()
			node.Start()
			cluster.AwaitWhole()
		}
	}
	clients.wantFlawless()
}

// Operators and scripts have the command line of one commit, and servers that of another.
func TestRollingCommandLineAsksServersOfAnotherCommit(t *testing.T) {
	t.Parallel()
	program := earlierProgram(t)
	for name, programs := range map[string]struct{ server, line string }{
		"earlier server": {program, ""}, "earlier command line": {"", program},
	} {
		t.Run(name, func(t *testing.T) {
			node := clustertest.Start(t, lone(programs.server)).Nodes[0]
			occupy(t, node)
			asks := *node
			asks.Binary = programs.line
			u := &user{t: t, active: &asks}
			for _, c := range []struct{ args, says string }{
				{"status", "2 keys are held"}, {"status --json", `"held":2`}, {"ls", "held"}, {"ls --waiting --json", `"key":"held"`},
				{"show held", "holder.........."}, {"show held --json", "waiter.........."}, {"query held", "held"},
				{"ping --ready", ""}, {"acquire free --lease 1ms", ""}, {"run free -- echo done", "done"},
				{"bench --workload 1x1 --duration 10ms", ""}, {"force-release held --yes", "held"},
			} {
				if out, err := u.lock(c.args).CombinedOutput(); err != nil || !strings.Contains(string(out), c.says) {
					t.Errorf("caddy lock %s says %q (%v), want %q", c.args, out, err, c.says)
				}
			}
		})
	}
}
