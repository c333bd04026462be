package clustertest

import (
	"regexp"
	"slices"
	"testing"

	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/ports"
)

var replicationLine = regexp.MustCompile(`replication \w+`)

// writeMode writes the Caddyfile of n with another replication mode.
func (c *Cluster) writeMode(n *Node, mode string) {
	n.Write(replicationLine.ReplaceAllString(c.Config(n, c.Addrs()...), "replication "+mode))
}

func TestProcessesSwitchToQuorumAndBack(t *testing.T) {
	effort.SkipUnlessFull(t, "restarts or reloads many processes")
	t.Parallel()
	for name, apply := range map[string]func(c *Cluster, n *Node){
		"by reloads": func(_ *Cluster, n *Node) { n.Reload() },
		"by restarts": func(c *Cluster, n *Node) {
			n.Stop()
			n.Start()
			c.AwaitInSync()
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cluster := Start(t, Config{Options: "replication async\nfailback_delay 1h"})
			callers := Call(t, cluster.Addrs()...)
			for _, mode := range []string{"quorum", "sync"} {
				for _, n := range cluster.Nodes {
					cluster.writeMode(n, mode)
					apply(cluster, n)
				}
				cluster.AwaitReplication(mode)
				callers.AwaitGrants()
			}
			callers.Stop().wantFlawless(t)
		})
	}
}

func TestProcessesWithDifferentModesAreNamedAndServe(t *testing.T) {
	effort.SkipUnlessFull(t, "restarts or reloads many processes")
	t.Parallel()
	for _, c := range []struct{ cluster, odd string }{{"quorum", "async"}, {"async", "quorum"}} {
		t.Run(c.odd+" among "+c.cluster, func(t *testing.T) {
			t.Parallel()
			cluster := Start(t, Config{Options: "replication " + c.cluster})
			callers := Call(t, cluster.Addrs()...)
			first, odd := cluster.Nodes[0], cluster.Nodes[2]
			cluster.writeMode(odd, c.odd)
			odd.Reload()
			odd.wantStatus("replication " + c.odd + " begins once all nodes have it; waiting for " + first.Addr + ", " + cluster.Nodes[1].Addr)
			callers.AwaitGrants()
			callers.Stop().wantFlawless(t)
			if c.cluster == "quorum" { // The warning takes ten seconds, so one case waits for it.
				first.wantStatus(odd.Addr+" is configured differently", "it has a different replication (async there, quorum here)")
			}
		})
	}
}

// reloadPeers gives the running nodes a list of peers.
func (c *Cluster) reloadPeers(peers ...string) {
	c.tb.Helper()
	for _, n := range c.Running() {
		n.Write(c.Config(n, peers...))
		n.Reload()
	}
}

// wantPeersRefused checks that "caddy reload" fails with the reason.
func (c *Cluster) wantPeersRefused(n *Node, reason string, peers ...string) {
	c.tb.Helper()
	n.Write(c.Config(n, peers...))
	n.wantExit(1, []string{"reload", "--config", n.Path("Caddyfile"), "--adapter", "caddyfile"}, reason)
}

func TestProcessesReplaceANodeOfAQuorum(t *testing.T) {
	effort.SkipUnlessFull(t, "restarts or reloads many processes")
	t.Parallel()
	cluster := Start(t, Config{Options: quorumOptions})
	old, added := cluster.Nodes[0], newNode(t, ports.Free(t))
	added.dial = old.dial
	all := append(cluster.Addrs(), added.Addr)
	callers := Call(t, all...)

	cluster.reloadPeers(all...)
	old.wantStatus("3 of 3 voters reachable", added.Addr+" is unreachable")
	cluster.Nodes = append(cluster.Nodes, added)
	added.Write(cluster.Config(added, all...))
	added.Start()
	added.wantStatus("4 of 4 voters reachable")
	callers.AwaitGrants()

	old.Stop()
	cluster.reloadPeers(all[1:]...)
	added.wantStatus("3 of 3 voters reachable")
	cluster.Active().Kill()
	callers.AwaitGrants()
	callers.Stop().wantFlawless(t)
}

func TestProcessRefusesAReloadThatLosesTheMajority(t *testing.T) {
	effort.SkipIfQuick(t)
	t.Parallel()
	cluster := Start(t, Config{Size: 5, Options: quorumOptions})
	held := mustHold(t, "held", cluster.Addrs()...)
	leader := cluster.Active()
	others := cluster.Others(leader)
	others[0].Kill()
	others[1].Kill()
	leader.wantStatus("3 of 5 voters reachable")
	peers := slices.DeleteFunc(cluster.Addrs(), func(addr string) bool { return addr == others[2].Addr })
	cluster.wantPeersRefused(leader, "this peers list would lose the majority", peers...)
	wantStillHeld(t, held)
}
