package clustertest

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/testca"
)

// rollOut reloads one node after the other. While only the first has the new configuration, it
// restarts the last, so that an old and a new node must establish a link.
func (c *Cluster) rollOut(callers *Callers, config func(n *Node) string) {
	c.tb.Helper()
	for i, node := range c.Nodes {
		node.Write(config(node))
		// Force the reload, because only the certificate files may have changed.
		node.Run("reload", "--force", "--config", node.Path("Caddyfile"), "--adapter", "caddyfile")
		if i == 0 {
			c.Restart(c.Nodes[defaultSize-1])
		}
	}
	callers.AwaitGrants()
}

// restartAll restarts one node after the other, so that no old link remains.
func (c *Cluster) restartAll() {
	c.tb.Helper()
	for _, node := range c.Nodes {
		c.Restart(node)
	}
}

func TestRollingSecretRotation(t *testing.T) {
	effort.SkipUnlessFull(t, "restarts many processes")
	t.Parallel()
	cluster := Start(t, Config{})
	callers := Call(t, cluster.Addrs()...)
	for _, secrets := range []string{`"known to all nodes" "known to all tomorrow"`, `"known to all tomorrow" "known to all nodes"`, `"known to all tomorrow"`} {
		cluster.rollOut(callers, func(n *Node) string {
			return strings.Replace(cluster.Config(n, cluster.Addrs()...), `"known to all nodes"`, secrets, 1)
		})
	}
	cluster.restartAll()
	callers.Stop().wantFlawless(t)
}

// tlsConfig returns a Caddyfile whose listener accepts both TLS and plaintext. peerOptions says how
// the node dials its peers. extraRoutes goes before the other routes.
func (c *Cluster) tlsConfig(n *Node, peerOptions, extraRoutes string) string {
	config := strings.Replace(c.Config(n, c.Addrs()...), "insecure_peers", peerOptions, 1)
	config = strings.Replace(config, "{\n\tadmin", "{\n\tauto_https disable_redirects\n\tadmin", 1)
	route := "route {\n\t\t\t\tlock\n\t\t\t}"
	if !strings.Contains(config, route) {
		c.tb.Fatalf("the generated configuration lacks the route\n%s", route)
	}
	config = strings.Replace(config, route, extraRoutes+documentedRoutes(c.tb), 1)
	return config + fmt.Sprintf("https://127.0.0.1 {\n\tbind unix/%s\n\ttls %s %s\n}\n", n.Path("site"), n.Path("cert.pem"), n.Path("key.pem"))
}

// documentedRoutes returns the routes that the manual gives for accepting both TLS and plaintext.
func documentedRoutes(tb testing.TB) string {
	tb.Helper()
	manual, err := os.ReadFile("../../docs/operate/tls.md")
	if err != nil {
		tb.Fatal(err)
	}
	_, section, _ := strings.Cut(string(manual), "## Adding TLS to a running cluster")
	parts := strings.SplitN(section, "```", 3)
	if len(parts) != 3 {
		tb.Fatal("the manual shows no listener for both TLS and plaintext")
	}
	return parts[1]
}

// noPlaintextPeers is a route that rejects peers, but not clients, without TLS. It must decide on
// two bytes, because a ping has no more.
const noPlaintextPeers = `@peers regexp ^PE 2
			route @peers {
				close
			}
			`

// wantReachable checks that each node answers a ping at its own address, as its self-check
// requires, and that no self-check has failed.
func (c *Cluster) wantReachable() {
	c.tb.Helper()
	for _, n := range c.Nodes {
		if answer, err := n.ask(Timeout, "P"); err != nil || answer != "P" {
			c.tb.Errorf("ping to %s: got %q, %v, want P", n.Addr, answer, err)
		}
		for _, warning := range []string{`"event":"own-address-silent"`, `"event":"unreachable"`} {
			if strings.Contains(n.Log(), warning) {
				c.tb.Errorf("%s warns: %s", n.Addr, warning)
			}
		}
	}
}

func trusting(caFiles ...string) string {
	return "peer_tls {\n\t\t\ttrust_pool file " + strings.Join(caFiles, " ") + "\n\t\t}"
}

func TestRollingSwitchToTLSAndCARotation(t *testing.T) {
	effort.SkipUnlessFull(t, "restarts many processes")
	t.Parallel()
	cluster := Start(t, Config{})
	first, second := testca.New(), testca.New()
	firstFile, secondFile := cluster.Nodes[0].Path("first.pem"), cluster.Nodes[0].Path("second.pem")
	if err := errors.Join(testca.WriteRoots(firstFile, first), testca.WriteRoots(secondFile, second)); err != nil {
		t.Fatal(err)
	}
	callers := Call(t, cluster.Addrs()...)
	for _, step := range []struct {
		issuer                   *testca.CA
		peerOptions, extraRoutes string
	}{
		{first, "insecure_peers", ""},
		{first, trusting(firstFile), ""},
		{first, trusting(firstFile, secondFile), noPlaintextPeers},
		{second, trusting(firstFile, secondFile), noPlaintextPeers},
		{second, trusting(secondFile), noPlaintextPeers},
	} {
		cluster.rollOut(callers, func(n *Node) string {
			if err := step.issuer.IssueFiles("127.0.0.1", n.Path("cert.pem"), n.Path("key.pem")); err != nil {
				t.Fatal(err)
			}
			return cluster.tlsConfig(n, step.peerOptions, step.extraRoutes)
		})
		cluster.wantReachable()
	}
	cluster.restartAll()
	callers.Stop().wantFlawless(t)
}
