//go:build unix

package clustertest

import (
	"strings"
	"syscall"
	"testing"

	"github.com/caddylock/caddylock/test/effort"
)

func TestProcessRejoinsAfterAPause(t *testing.T) {
	effort.SkipUnlessFull(t, "runs alone, and waits for the timeouts of real processes")
	cluster := Start(t, Config{Options: "failure_timeout 1s"})
	callers := Call(t, cluster.Addrs()...)
	active := cluster.Active()
	active.Signal(syscall.SIGSTOP)
	callers.AwaitGrants()
	active.Signal(syscall.SIGCONT)
	cluster.AwaitInSync()
	callers.AwaitGrants()
	callers.Stop().wantNoFailure(t)
}

func TestProcessesWithoutAdminEndpointsObeySignals(t *testing.T) {
	effort.SkipIfQuick(t)
	t.Parallel()
	cluster := Start(t, Config{Options: "failback_delay 500ms"})
	addrs := cluster.Addrs()
	withoutAdmin := func(n *Node, peers ...string) {
		n.Write(strings.Replace(cluster.Config(n, peers...), "admin "+n.Admin(), "admin off", 1))
	}
	for _, node := range cluster.Nodes {
		withoutAdmin(node, addrs...)
		cluster.Restart(node)
	}
	callers := Call(t, addrs...)
	for _, node := range cluster.Nodes {
		withoutAdmin(node, addrs[1], addrs[2], addrs[0])
		node.Signal(syscall.SIGUSR1)
	}
	cluster.AwaitActive(cluster.Nodes[1])
	cluster.Nodes[1].Stop()
	cluster.AwaitActive(cluster.Nodes[2])
	callers.AwaitGrants()
	callers.Stop().wantFlawless(t)
}
