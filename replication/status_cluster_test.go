package replication_test

import (
	"fmt"
	"net"
	"strings"
	"testing"
)

func TestPeersExchangeWaiterCountAndSecretMark(t *testing.T) {
	t.Parallel()
	nodes := newCluster(t, 2, nil)
	for _, n := range nodes {
		n.start()
	}
	awaitSettled(t, nodes[0], nodes[1])
	sock, err := net.Dial("tcp", nodes[0].addr)
	if err != nil {
		t.Fatal(err)
	}
	defer sock.Close()
	if _, err := fmt.Fprint(sock, "A 60 0 k\nA 60 0 k\nA 60 0 k\n"); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the standby knows that two acquires wait", func() bool {
		waiting := nodes[1].node.Status().Waiting
		return waiting != nil && *waiting == 2
	})

	env := nodes[1].env()
	env.Cluster.Secrets = []string{"another secret than that"}
	nodes[1].node.Reconfigure(env)
	for i, n := range nodes {
		eventually(t, n.addr+" knows that the secrets differ", func() bool {
			return strings.Contains(n.node.Status().Peers[1-i].Trouble, "a secret that this node does not know")
		})
	}
	env.Cluster.Secrets = []string{"a secret of this test", "another secret than that"}
	nodes[1].node.Reconfigure(env)
	for i, n := range nodes {
		eventually(t, n.addr+" knows that the secrets agree", func() bool { return n.node.Status().Peers[1-i].Trouble == "" })
	}
}
