package replication_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/replication"
)

func TestImpossibleHandoffReportsReason(t *testing.T) {
	t.Parallel()
	nodes := newCluster(t, 3, nil)
	a, b, c := nodes[0], nodes[1], nodes[2]
	a.start()
	b.start()
	awaitSettled(t, a, b)

	refused := func(by *clusterNode, to string, is error, parts ...string) {
		t.Helper()
		eventually(t, "the reasons are "+strings.Join(parts, ", "), func() bool {
			err := by.node.RequestHandoff(replication.Handover{To: to})
			if !errors.Is(err, is) {
				t.Fatalf("handoff to %q: got %v, want %v", to, err, is)
			}
			for _, part := range parts {
				if !strings.Contains(err.Error(), part) {
					return false
				}
			}
			return true
		})
	}
	refused(b, "", replication.ErrNotActive, "this node is not active; "+a.addr+" is")
	refused(a, "127.0.0.1:1", replication.ErrNoSuccessor, "127.0.0.1:1 cannot take over: it is not among the peers, which are "+a.addr)
	refused(a, a.addr, replication.ErrNoSuccessor, a.addr+" is this node")
	refused(a, c.addr, replication.ErrNoSuccessor, c.addr+" cannot take over: it is not linked (", "connection refused")
	b.kill()
	eventually(t, "the standby is lost", func() bool { return len(a.node.Status().Synced) == 0 })
	refused(a, "", replication.ErrNoSuccessor, "no other node can take over: "+b.addr+" is not linked (", "; "+c.addr+" is not linked (")
}

func TestHandoffWithoutPeersFails(t *testing.T) {
	t.Parallel()
	nodes := newCluster(t, 1, nil)
	nodes[0].start()
	err := nodes[0].node.RequestHandoff(replication.Handover{})
	if !errors.Is(err, replication.ErrNoSuccessor) || !strings.Contains(err.Error(), "no peers") {
		t.Errorf("got %v, want ErrNoSuccessor for lack of peers", err)
	}
}
