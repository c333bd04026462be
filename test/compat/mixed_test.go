package compat

import (
	"strings"
	"testing"

	"github.com/caddylock/caddylock/test/clustertest"
)

// mixedCallers runs clients of the current and of the earlier commit.
type mixedCallers struct {
	t       *testing.T
	current *clustertest.Callers
	earlier *earlierCallers
}

func startMixedCallers(t *testing.T, cluster *clustertest.Cluster) mixedCallers {
	t.Helper()
	return mixedCallers{t, clustertest.Call(t, cluster.Addrs()...), startEarlierCallers(t, cluster.Addrs())}
}

func (m mixedCallers) awaitGrants() {
	m.t.Helper()
	m.current.AwaitGrants()
	m.earlier.AwaitGrants()
}

func (m mixedCallers) wantFlawless() {
	m.t.Helper()
	m.earlier.wantFlawless()
	if r := m.current.Stop(); len(r.Failed)+len(r.Lost)+r.Overlaps+r.Stale > 0 {
		m.t.Errorf("current clients: got report %+v, want no anomaly", r)
	}
}

// replace restarts a node with another program. The empty string selects the current one.
func replace(cluster *clustertest.Cluster, node *clustertest.Node, program string) {
	node.Binary = program
	cluster.Restart(node)
}

// The cluster is upgraded node by node, and then one node is rolled back.
func TestRollingUpgradeFromAnEarlierCommit(t *testing.T) {
	t.Parallel()
	program := earlierProgram(t)
	cluster := clustertest.Start(t, clustertest.Config{Options: "failback_delay 500ms", Binaries: []string{program, program, program}})
	clients := startMixedCallers(t, cluster)
	for _, node := range cluster.Nodes {
		replace(cluster, node, "")
		clients.awaitGrants()
	}
	replace(cluster, cluster.Nodes[0], program)
	clients.awaitGrants()
	clients.wantFlawless()
}

// An old and a new node hand off to each other. Then each crashes, as standby and as active node.
func TestRollingMixedClusterHandsOffAndFailsOver(t *testing.T) {
	t.Parallel()
	program := earlierProgram(t)
	cluster := clustertest.Start(t, clustertest.Config{
		Size: 2, Binaries: []string{program}, Options: "replication sync\nfailback_delay 1h",
	})
	clients := startMixedCallers(t, cluster)
	for range 2 {
		active := cluster.Active()
		standby := cluster.Others(active)[0]
		active.HandOff()
		cluster.AwaitActive(standby)
		clients.awaitGrants()
		cluster.AwaitInSync()
	}
	for range 2 {
		active := cluster.Active()
		for _, node := range []*clustertest.Node{cluster.Others(active)[0], active} {
			node.Kill()
			clients.awaitGrants()
			node.Start()
			cluster.AwaitInSync()
		}
	}
	clients.wantFlawless()
}

// The command line of either commit works with a server of the other.
func TestRollingCommandLineWorksAcrossCommits(t *testing.T) {
	t.Parallel()
	program := earlierProgram(t)
	for name, programs := range map[string]struct{ server, cli string }{
		"earlier server": {program, ""}, "earlier command line": {"", program},
	} {
		t.Run(name, func(t *testing.T) {
			node := clustertest.Start(t, singleNode(programs.server)).Nodes[0]
			seedLocks(t, node)
			cliNode := *node
			cliNode.Binary = programs.cli
			p := &prober{t: t, active: &cliNode}
			for _, c := range []struct{ args, want string }{
				{"status", "2 keys are held"}, {"status --json", `"held":2`}, {"ls", "held"}, {"ls --waiting --json", `"key":"held"`},
				{"show held", "holder.........."}, {"show held --json", "waiter.........."}, {"query held", "held"},
				{"ping --ready", ""}, {"acquire free --lease 1ms", ""}, {"run free -- echo done", "done"},
				{"bench --workload 1x1 --duration 10ms", ""}, {"force-release held --yes", "held"},
			} {
				if out, err := p.lock(c.args).CombinedOutput(); err != nil || !strings.Contains(string(out), c.want) {
					t.Errorf("caddy lock %s: got %q (%v), want %q", c.args, out, err, c.want)
				}
			}
		})
	}
}
