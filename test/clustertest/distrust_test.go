package clustertest

import (
	"strings"
	"testing"

	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/poll"
	"github.com/caddylock/caddylock/test/testca"
)

func TestNewNodesWithRejectedCertificatesServeOnlyAfterARenewal(t *testing.T) {
	effort.SkipUnlessFull(t, "waits for the failure timeout of real processes")
	t.Parallel()
	ca := testca.New()
	restart := func(n *Node) {
		n.Stop()
		n.Start()
	}
	reload := func(n *Node) { n.Run("reload", "--force", "--config", n.Path("Caddyfile"), "--adapter", "caddyfile") }

	for name, c := range map[string]struct {
		issuer *testca.CA
		apply  func(*Node)
	}{
		"untrusted, then reloaded": {testca.New(), reload},
		"expired, then restarted":  {ca.Expired(), restart},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			// The long heartbeat keeps the first node waiting until the others listen.
			cluster := New(t, Config{Options: "heartbeat 3s\nfailure_timeout 9s"})
			for _, n := range cluster.Nodes {
				if err := testca.WriteRoots(n.Path("ca.pem"), ca); err != nil {
					t.Fatal(err)
				}
				issueTo(t, n, c.issuer)
				n.Write(cluster.tlsConfig(n, trusting(n.Path("ca.pem")), ""))
				n.Start()
			}

			for _, n := range cluster.Nodes {
				poll.Until(t, "the node is held back", func() bool { return strings.Contains(n.Log(), "held-back-by-peer") })
			}
			// The node buffers this request for the failure timeout.
			got, err := cluster.Nodes[0].ask(Timeout, "A 30 0 k")
			if got != "E A not-ready k" || len(cluster.ActiveNodes()) > 0 {
				t.Fatalf("got %q (%v), want not-ready and no active node", got, err)
			}

			for _, n := range cluster.Nodes {
				issueTo(t, n, ca)
				c.apply(n)
			}
			cluster.AwaitInSync()
		})
	}
}

func issueTo(t *testing.T, n *Node, issuer *testca.CA) {
	t.Helper()
	if err := issuer.IssueFiles("127.0.0.1", n.Path("cert.pem"), n.Path("key.pem")); err != nil {
		t.Fatal(err)
	}
}
