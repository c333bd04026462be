package replication_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/poll"
)

func TestForceRelease(t *testing.T) {
	t.Parallel()
	h := hosttest.StartedHost(t)
	holder, next := h.Connect(), h.Connect()
	holder.Acquire("60", "k")
	next.Send("A 60 0 k")
	poll.Until(t, "the acquire waits", func() bool { return h.Node.Stats().Waiting == 1 })
	lock, _, _ := h.Node.Lock("k")
	if _, err := h.Node.ForceRelease("k", lock.Token+1); !errors.Is(err, replication.ErrTaken) {
		t.Errorf("wrong token: got %v, want ErrTaken", err)
	}
	if _, err := h.Node.ForceRelease("free", 1); !errors.Is(err, replication.ErrNotHeld) {
		t.Errorf("free key: got %v, want ErrNotHeld", err)
	}
	was, err := h.Node.ForceRelease("k", lock.Token)
	if err != nil || was.Token != lock.Token || was.Holder != lock.Holder {
		t.Errorf("ForceRelease = %+v, %v; want the held lock", was, err)
	}
	token := nodetest.TokenOf(t, next.Receive())
	holder.Expect(fmt.Sprintf("K %d 60 k", lock.Token), "E K taken k")
	next.Expect("R "+token+" k", "R "+token+" k")
	if s := h.Node.Stats(); s.Forced != 1 || s.Released != 2 {
		t.Errorf("got %d forced of %d releases, want 1 of 2", s.Forced, s.Released)
	}
	if _, err := replication.NewNode().ForceRelease("k", 1); !errors.Is(err, replication.ErrNotActive) {
		t.Errorf("unstarted node: got %v, want ErrNotActive", err)
	}
}

func TestForceReleaseWaitsUntilTheNodeHasCheckedAPause(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.StartedHost(t)
		h.ConnectAsync().Acquire(t, "60", "k")
		lock, _, _ := h.Node.Lock("k")

		state := h.Node.Parts().State
		state.RecheckClock = func() {} // The next tick renews the clock lease.
		state.CheckWallClock(time.Now().Add(time.Hour))
		if _, err := h.Node.ForceRelease("k", lock.Token); err != nil {
			t.Errorf("got %v, want a release", err)
		}
	})
}

func TestImpossibleHandoffReportsReason(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		nodes := hosttest.NewCluster(t, 3, nil)
		a, b, c := nodes[0], nodes[1], nodes[2]
		a.Start()
		b.Start()
		hosttest.AwaitSettled(t, a, b)

		refused := func(by *hosttest.ClusterNode, to string, is error, parts ...string) {
			t.Helper()
			poll.Until(t, "the reasons are "+strings.Join(parts, ", "), func() bool {
				err := by.Node.RequestHandoff(replication.HandoffRequest{To: to})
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
		refused(b, "", replication.ErrNotActive, "this node is not active; "+a.Addr+" is")
		refused(a, "127.0.0.1:1", replication.ErrNoSuccessor, "127.0.0.1:1 cannot take over: it is not among the peers, which are "+a.Addr)
		refused(a, a.Addr, replication.ErrNoSuccessor, a.Addr+" is this node")
		refused(a, c.Addr, replication.ErrNoSuccessor, c.Addr+" cannot take over: it is unreachable (", "connection refused")
		b.Kill()
		poll.Until(t, "the standby is lost", func() bool { return len(a.Node.Status().Synced) == 0 })
		refused(a, "", replication.ErrNoSuccessor, "no other node can take over: "+b.Addr+" is unreachable (", "; "+c.Addr+" is unreachable (")
	})
}

func TestHandoffWithoutPeersFails(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		nodes := hosttest.NewCluster(t, 1, nil)
		nodes[0].Start()
		err := nodes[0].Node.RequestHandoff(replication.HandoffRequest{})
		if !errors.Is(err, replication.ErrNoSuccessor) || !strings.Contains(err.Error(), "no peers") {
			t.Errorf("got %v, want ErrNoSuccessor for lack of peers", err)
		}
	})
}
