package replication

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/test/nodetest"
)

func TestForceRelease(t *testing.T) {
	t.Parallel()
	h := startedHost(t)
	holder, next := h.connect(), h.connect()
	holder.Acquire("60", "k")
	next.Send("A 60 0 k")
	nodetest.Eventually(t, "the acquire waits", func() bool { return h.node.Stats().Waiting == 1 })
	lock, _, _ := h.node.Lock("k")
	if _, err := h.node.ForceRelease("k", lock.Token+1); !errors.Is(err, ErrTaken) {
		t.Errorf("wrong token: got %v, want ErrTaken", err)
	}
	if _, err := h.node.ForceRelease("free", 1); !errors.Is(err, ErrNotHeld) {
		t.Errorf("free key: got %v, want ErrNotHeld", err)
	}
	was, err := h.node.ForceRelease("k", lock.Token)
	if err != nil || was.Token != lock.Token || was.Holder != lock.Holder {
		t.Errorf("ForceRelease = %+v, %v; want the held lock", was, err)
	}
	token := nodetest.TokenOf(t, next.Receive())
	holder.Expect(fmt.Sprintf("K %d 60 k", lock.Token), "E K taken k")
	next.Expect("R "+token+" k", "R "+token+" k")
	if s := h.node.Stats(); s.Forced != 1 || s.Released != 2 {
		t.Errorf("got %d forced of %d releases, want 1 of 2", s.Forced, s.Released)
	}
	if _, err := NewNode().ForceRelease("k", 1); !errors.Is(err, ErrNotActive) {
		t.Errorf("unstarted node: got %v, want ErrNotActive", err)
	}
}

func TestImpossibleHandoffReportsReason(t *testing.T) {
	t.Parallel()
	nodes := newCluster(t, 3, nil)
	a, b, c := nodes[0], nodes[1], nodes[2]
	a.start()
	b.start()
	awaitSettled(t, a, b)

	refused := func(by *clusterNode, to string, is error, parts ...string) {
		t.Helper()
		nodetest.Eventually(t, "the reasons are "+strings.Join(parts, ", "), func() bool {
			err := by.node.RequestHandoff(HandoffRequest{To: to})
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
	refused(b, "", ErrNotActive, "this node is not active; "+a.addr+" is")
	refused(a, "127.0.0.1:1", ErrNoSuccessor, "127.0.0.1:1 cannot take over: it is not among the peers, which are "+a.addr)
	refused(a, a.addr, ErrNoSuccessor, a.addr+" is this node")
	refused(a, c.addr, ErrNoSuccessor, c.addr+" cannot take over: it is unreachable (", "connection refused")
	b.kill()
	nodetest.Eventually(t, "the standby is lost", func() bool { return len(a.node.Status().Synced) == 0 })
	refused(a, "", ErrNoSuccessor, "no other node can take over: "+b.addr+" is unreachable (", "; "+c.addr+" is unreachable (")
}

func TestHandoffWithoutPeersFails(t *testing.T) {
	t.Parallel()
	nodes := newCluster(t, 1, nil)
	nodes[0].start()
	err := nodes[0].node.RequestHandoff(HandoffRequest{})
	if !errors.Is(err, ErrNoSuccessor) || !strings.Contains(err.Error(), "no peers") {
		t.Errorf("got %v, want ErrNoSuccessor for lack of peers", err)
	}
}
