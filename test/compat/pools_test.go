package compat

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/test/clustertest"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/poll"
)

const (
	// poolName is the key of the pool's queue. Every release must derive the same one from poolList.
	poolName = "gpu/{0..2}"
	poolList = "L 1 gpu/0\nL 1 gpu/1\nL 1 gpu/2\n"

	takeAll = poolList + "A#1+take=3 600 0 -"
	takeOne = poolList + "A#1 600 0 -"
)

// poolCaller connects as a named client. A later connection of that client needs a higher number.
func poolCaller(t *testing.T, n *clustertest.Node, name string, number int) *nodetest.Caller {
	t.Helper()
	c := nodetest.Dial(t, n.Addr)
	c.Greet(name+".host.aaaaaaaaaaaaaaaaaaaaaa", number)
	return c
}

// seedPool gives all members of the pool to one client, and queues two others. It returns the grant.
func seedPool(t *testing.T, n *clustertest.Node) string {
	t.Helper()
	grant := poolCaller(t, n, "holder", 1).Call(takeAll)
	for i, name := range []string{"first", "second"} {
		poolCaller(t, n, name, 1).Send(takeOne)
		poll.UntilNil(t, func() error {
			pools, err := n.AdminRequest(clustertest.Timeout, http.MethodGet, "/lock/pools", "")
			if err == nil && !strings.Contains(pools, fmt.Sprintf(`"waiters":%d`, i+1)) {
				err = fmt.Errorf("got %s, want the waiter %s", pools, name)
			}
			return err
		})
	}
	return grant
}

// wantPoolServed lets the clients of seedPool resend their acquires. The holder must get its members again,
// and the waiters must be served in their old order, although they return in the other one.
func wantPoolServed(t *testing.T, n *clustertest.Node, grant string) {
	t.Helper()
	holder := poolCaller(t, n, "holder", 2)
	holder.Expect(takeAll, grant)
	waiters := make(map[string]*nodetest.Caller)
	for _, name := range []string{"second", "first"} {
		waiters[name] = poolCaller(t, n, name, 2)
		waiters[name].Send(takeOne)
		waiters[name].Expect("P", "P")
	}

	members := strings.Fields(grant)[1:]
	for i, name := range []string{"first", "second"} {
		index, token, _ := strings.Cut(members[i], ":")
		holder.Release(token, "gpu/"+index)
		if got := waiters[name].ReceiveReply(); got != "O#1 "+poolName {
			t.Fatalf("the %s waiter got %q, want an offer", name, got)
		}
		if got := waiters[name].Call(takeOne); !strings.HasPrefix(got, "G#1 "+index+":") {
			t.Fatalf("the %s waiter got %q, want member %s", name, got, index)
		}
	}
}

func stagePool(t *testing.T, cluster *clustertest.Cluster) string {
	grant := seedPool(t, cluster.Nodes[0])
	cluster.Nodes[0].Stop()
	return grant
}

func checkServesThePool(t *testing.T, cluster *clustertest.Cluster, grant string) {
	startAll(cluster)
	wantPoolServed(t, cluster.Nodes[0], grant)
}

func TestRollingHandoffKeepsTheMembersAndTheQueueOfAPool(t *testing.T) {
	t.Parallel()
	eachOrder(t, func(t *testing.T, from, to string) {
		cluster := clustertest.Start(t, clustertest.Config{
			Size: 2, Binaries: []string{from, to}, Options: "failback_delay 1h\nreconnect_grace 1h\nclient_timeout 10m",
		})
		activate(t, cluster, cluster.Nodes[0])
		grant := seedPool(t, cluster.Nodes[0])
		activate(t, cluster, cluster.Nodes[1])
		wantPoolServed(t, cluster.Nodes[1], grant)
	})
}
