package clustertest

import (
	"context"
	"fmt"
	"io"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/caddylock/caddylock/client"
)

// change reloads one node after the other. While only the first has its new
// configuration, the last is restarted, so that links are made between old and new.
func (c *Cluster) change(callers *Callers, config func(n *Node) string) {
	c.tb.Helper()
	for i, node := range c.Nodes {
		node.Write(config(node))
		// The files that it names may have changed, and it not.
		node.Run("reload", "--force", "--config", node.path("Caddyfile"), "--adapter", "caddyfile")
		if i == 0 {
			c.restart(c.Nodes[usualSize-1])
		}
	}
	callers.AwaitGrants()
}

// restartAll restarts one node after the other: no link is left from before.
func (c *Cluster) restartAll() {
	c.tb.Helper()
	for _, node := range c.Nodes {
		c.restart(node)
	}
}

func (c *Cluster) restart(n *Node) {
	c.tb.Helper()
	n.Signal(syscall.SIGTERM)
	n.WantEnd()
	n.Start()
	c.AwaitWhole()
}

func TestRollingChangeOfTheSecret(t *testing.T) {
	t.Parallel()
	cluster := Start(t, Config{})
	callers := Call(t, cluster.Addrs()...)
	for _, secrets := range []string{`"known to all nodes" "known to all tomorrow"`, `"known to all tomorrow" "known to all nodes"`, `"known to all tomorrow"`} {
		cluster.change(callers, func(n *Node) string {
			return strings.Replace(cluster.Config(n, cluster.Addrs()...), `"known to all nodes"`, secrets, 1)
		})
	}
	cluster.restartAll()
	callers.Stop().wantFlawless(t)
}

// secured is a configuration whose listener takes TLS, beside what else speaks the
// lock protocol to it. peers is how it reaches others.
func (c *Cluster) secured(n *Node, peers, alsoClear string) string {
	config := strings.Replace(c.Config(n, c.Addrs()...), "insecure_peers", peers, 1)
	config = strings.Replace(config, "{\n\tadmin", "{\n\tauto_https disable_redirects\n\tadmin", 1)
	usual := "route {\n\t\t\t\tlock\n\t\t\t}"
	if !strings.Contains(config, usual) {
		c.tb.Fatalf("the usual configuration has not the route\n%s", usual)
	}
	config = strings.Replace(config, usual, alsoClear+documentedRoutes(c.tb), 1)
	return config + fmt.Sprintf("https://127.0.0.1 {\n\tbind unix/%s\n\ttls %s %s\n}\n", n.path("site"), n.path("cert.pem"), n.path("key.pem"))
}

// documentedRoutes are those with which OPERATING.md has a listener take TLS beside what is in
// the clear.
func documentedRoutes(tb testing.TB) string {
	tb.Helper()
	manual, err := os.ReadFile("../../docs/operating.md")
	if err != nil {
		tb.Fatal(err)
	}
	_, section, _ := strings.Cut(string(manual), "**From the clear to TLS**")
	parts := strings.SplitN(section, "```", 3)
	if len(parts) != 3 {
		tb.Fatal("OPERATING.md does not show a listener for TLS and in the clear")
	}
	return parts[1]
}

// noClearPeers is a route that lets peers in only with TLS, and clients as they like. It has
// to know them by two bytes: a client that sends P has no more.
const noClearPeers = `@peers regexp ^PE 2
			route @peers {
				close
			}
			`

// wantReachable wants each node to answer what a node asks at its own address, to find out
// whether clients can reach it.
func (c *Cluster) wantReachable() {
	c.tb.Helper()
	for _, n := range c.Nodes {
		conn, err := n.dial(n.Addr)
		if err != nil {
			c.tb.Fatal(err)
		}
		_ = conn.SetDeadline(time.Now().Add(Patience))
		answer := make([]byte, 2)
		_, err = io.WriteString(conn, "P\n")
		if err == nil {
			_, err = io.ReadFull(conn, answer)
		}
		_ = conn.Close()
		if err != nil || string(answer) != "P\n" {
			c.tb.Errorf("%s answers P by %q, %v", n.Addr, answer, err)
		}
		for _, warning := range []string{"this node does not answer at its own address", "clients cannot reach this node at its own address"} {
			if strings.Contains(n.log(), warning) {
				c.tb.Errorf("%s warns: %s", n.Addr, warning)
			}
		}
	}
}

func trusting(cas ...*authority) string {
	files := ""
	for _, ca := range cas {
		files += " " + ca.file
	}
	return "peer_tls {\n\t\t\ttrust_pool file" + files + "\n\t\t}"
}

func TestRollingChangeToTLSAndThenToOtherCertificates(t *testing.T) {
	t.Parallel()
	cluster := Start(t, Config{})
	first := newAuthority(t, cluster.Nodes[0].path("first.pem"))
	second := newAuthority(t, cluster.Nodes[0].path("second.pem"))
	callers := Call(t, cluster.Addrs()...)
	for _, step := range []struct {
		issuer           *authority
		peers, alsoClear string
	}{
		{first, "insecure_peers", ""},
		{first, trusting(first), ""},
		{first, trusting(first, second), noClearPeers},
		{second, trusting(first, second), noClearPeers},
		{second, trusting(second), noClearPeers},
	} {
		cluster.change(callers, func(n *Node) string {
			step.issuer.issue(n.path("cert.pem"), n.path("key.pem"))
			return cluster.secured(n, step.peers, step.alsoClear)
		})
		cluster.wantReachable()
	}
	cluster.restartAll()
	callers.Stop().wantFlawless(t)
}

func TestNodesAreAllStoppedAndStartedWithTheirLocks(t *testing.T) {
	for name, order := range map[string][]int{
		"the one stopped last first": {2, 0, 1},
		"all at once":                {0, 1, 2},
	} {
		t.Run(name, func(t *testing.T) {
			cluster := Start(t, Config{Options: "reconnect_grace 1m"})
			ctx, cancel := context.WithTimeout(t.Context(), Patience)
			defer cancel()
			lock, err := NewClient(t, cluster.Addrs()...).Acquire(ctx, "k", client.WithLease(time.Hour))
			if err != nil {
				t.Fatal(err)
			}
			q := lineUp(ctx, t, cluster.Addrs(), "k", 5)
			for _, i := range []int{1, 0, 2} {
				cluster.Nodes[i].Signal(syscall.SIGTERM)
				cluster.Nodes[i].WantEnd()
			}
			for i, k := range order {
				cluster.Nodes[k].Start()
				if i == 0 && k == 2 {
					cluster.AwaitActive(cluster.Nodes[k])
				}
			}
			cluster.AwaitWhole()
			q.awaitReturn(ctx)
			if err := lock.Release(ctx); err != nil {
				t.Error(err)
			}
			q.wantOrder(ctx)
		})
	}
}
