package compat

import (
	"net/http"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/test/clustertest"
)

// replace restarts a node with another program. The empty string selects the current one.
func replace(cluster *clustertest.Cluster, node *clustertest.Node, program string) {
	node.Binary = program
	cluster.Restart(node)
}

// The cluster is upgraded node by node, and then one node is rolled back.
func TestRollingUpgradeFromAnEarlierCommit(t *testing.T) {
	t.Parallel()
	eachMode(t, func(t *testing.T, mode string) {
		program := lastRelease.program(t)
		cluster := clustertest.Start(t, clustertest.Config{
			Options: "failback_delay 100ms\nreplication " + mode, Binaries: []string{program, program, program},
		})
		// Another node can win the start. Its failback would redirect the requests of holdLocks.
		cluster.AwaitActive(cluster.Nodes[0])
		cluster.AwaitInSync()
		clients := startMixedCallers(t, program, cluster.Addrs()...)
		shared := holdLocks(t, cluster.Active())
		for _, node := range cluster.Nodes {
			replace(cluster, node, "")
			clients.awaitGrants()
		}
		replace(cluster, cluster.Nodes[0], program)
		clients.awaitGrants()
		cluster.AwaitActive(cluster.Nodes[0])
		wantHeld(t, cluster.Nodes[0], shared...)
		clients.wantFlawless()
	})
}

// An old and a new node hand off to each other. Then each crashes, as standby and as active node.
func TestRollingMixedClusterHandsOffAndFailsOver(t *testing.T) {
	t.Parallel()
	eachMode(t, func(t *testing.T, mode string) {
		config := clustertest.Config{Size: 2, Binaries: []string{lastRelease.program(t)}, Options: "failback_delay 1h\nreplication " + mode}
		if mode == "quorum" {
			config.Size = 3
		}
		cluster := clustertest.Start(t, config)
		clients := startMixedCallers(t, lastRelease.program(t), cluster.Addrs()...)
		old, current := cluster.Nodes[0], cluster.Nodes[1]
		activate(t, cluster, old)
		for _, next := range []*clustertest.Node{current, old} {
			activate(t, cluster, next)
			clients.awaitGrants()
		}
		if mode != "async" { // That mode may lose grants in a failover.
			crashBoth(t, cluster, clients, current, old)
			crashBoth(t, cluster, clients, old, current)
		}
		clients.wantFlawless()
	})
}

// crashBoth kills and restarts one node as a standby, and then another as the active node.
func crashBoth(t *testing.T, cluster *clustertest.Cluster, clients mixedCallers, standby, active *clustertest.Node) {
	t.Helper()
	activate(t, cluster, active)
	for _, node := range []*clustertest.Node{standby, active} {
		node.Kill()
		clients.awaitGrants()
		node.Start()
		cluster.AwaitInSync()
	}
}

// activate hands off to a node, unless it is active already.
func activate(t *testing.T, cluster *clustertest.Cluster, node *clustertest.Node) {
	t.Helper()
	cluster.AwaitInSync()
	if active := cluster.Active(); active != node {
		if _, err := active.AdminRequest(clustertest.Timeout, http.MethodPost, "/lock/handoff?to="+node.Addr, ""); err != nil {
			t.Fatal(err)
		}
		cluster.AwaitActive(node)
		cluster.AwaitInSync()
	}
}

// The command line of either commit works with a server of the other.
func TestRollingCommandLineWorksAcrossCommits(t *testing.T) {
	t.Parallel()
	t.Run("earlier server", func(t *testing.T) { runCommands(t, lastRelease.program(t), "") })
	t.Run("earlier command line", func(t *testing.T) { runCommands(t, "", lastRelease.program(t)) })
}

func runCommands(t *testing.T, server, cli string) {
	node := clustertest.Start(t, singleNode(server)).Nodes[0]
	seedLocks(t, node)
	cliNode := *node
	cliNode.Binary = cli
	p := &prober{t: t, active: &cliNode}
	for _, c := range []struct{ args, want string }{
		{"status", "2 keys are held"}, {"status --json", `"held":2`}, {"ls", "held"}, {"ls --waiting --json", `"key":"held"`},
		{"show held", "holder.........."}, {"show held --json", "waiter.........."}, {"query held", "held"},
		{"ping --ready", ""}, {"acquire free --try --lease 1ms", ""}, {"run free -- echo done", "done"},
		{"bench --workload 1x1 --duration 10ms", ""}, {"force-release held --yes", "held"},
	} {
		if out, err := p.lock(c.args).CombinedOutput(); err != nil || !strings.Contains(string(out), c.want) {
			t.Errorf("caddy lock %s: got %q (%v), want %q", c.args, out, err, c.want)
		}
	}

	// The machine's speed decides how this wait ends, but it must end. Only today's command line promises that.
	if cli == "" {
		out, err := p.lock("acquire brief --lease 1ms").CombinedOutput()
		if err != nil && !strings.Contains(string(out), "the lease of 1ms ran out") {
			t.Errorf("a wait with a lease of 1 ms: got %q (%v), want a token or an error that names the lease", out, err)
		}
	}
}
