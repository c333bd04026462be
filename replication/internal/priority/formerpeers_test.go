package priority_test

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/test/poll"
)

// These tests have the operators who leave a peer out for a good reason. wrongfile_test.go has the mistakes.

// silence makes the node's dials to other nodes time out, as if their machines were off.
func silence(n *node) {
	dial := n.Dial
	n.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
		if addr == n.Addr {
			return dial(ctx, addr)
		}
		<-ctx.Done()
		return nil, ctx.Err()
	}
}

func TestNodeWithoutPeersServesWithinTheFailureTimeoutIfItsFormerPeersAreGone(t *testing.T) {
	t.Parallel()
	for _, silent := range []bool{false, true} {
		for survivor := range 3 {
			hosttest.BubbleRun(t, fmt.Sprintf("node %d, silent %t", survivor, silent), func(t *testing.T) {
				nodes, _ := startWithLocks(t, 3, nil)
				for _, n := range nodes {
					n.Kill()
				}
				n := nodes[survivor]
				if silent {
					silence(n)
				}

				n.Peers = nil
				due := time.Now().Add(n.Options.FailureTimeout + time.Millisecond)
				n.Start()
				time.Sleep(time.Until(due))
				if late := time.Since(due); !n.Node.Serving() || late > 0 {
					t.Errorf("serves: %t, %v of virtual time after the failure timeout", n.Node.Serving(), late)
				}
			})
		}
	}
}

func TestNodeThatHasServedAloneHasForgottenItsPeers(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		nodes, holder := startWithLocks(t, 2, nil)
		a, b := nodes[0], nodes[1]
		b.Stop()
		waysToApply["restart"](t, a, nil)
		poll.Until(t, "a serves", a.Node.Serving)
		b.Peers = nil
		b.LoseDisk()
		b.Start()

		waysToApply["crash"](t, a, nil)
		if !a.Node.Serving() {
			t.Errorf("a waits: %s", troubleOf(a))
		}
		holder.ExpectHeldAt(a)
	})
}

func TestReloadWithoutAPeerThatHasGoneCausesNoPause(t *testing.T) {
	t.Parallel()
	for how, leave := range map[string]func(*node){
		"stopped":  (*node).Stop,
		"crashed":  func(n *node) { n.Kill(); time.Sleep(n.Options.FailureTimeout) },
		"stopping": func(n *node) { n.Node.BeginShutdown() },
	} {
		hosttest.BubbleRun(t, how, func(t *testing.T) {
			nodes, holder := startWithLocks(t, 2, nil)
			a := nodes[0]
			leave(nodes[1])
			synctest.Wait()

			silence(a)
			a.Peers = []string{a.Addr}
			a.MustReload()
			synctest.Wait()
			if !a.Node.Serving() {
				t.Errorf("a waits: %s", troubleOf(a))
			}
			holder.ExpectHeldAt(a)
		})
	}
}

func TestNodeThatNeverJoinedMayGiveUpItsPeers(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		nodes := hosttest.NewJournaledCluster(t, 2, nil)
		a, b := nodes[0], nodes[1]
		a.Peers = nil
		a.Start()
		b.Start()
		poll.Until(t, "b is held back", func() bool { return strings.Contains(troubleOf(b), "handshake") })

		b.Peers = nil
		b.MustReload()
		poll.Until(t, "b serves", b.Node.Serving)
	})
}

func TestWaitForAFormerPeerOutlastsItsRestartAndEndsInDoubt(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		nodes, holder := startWithLocks(t, 2, nil)
		a, b := nodes[0], nodes[1]
		waysToApply["restart"](t, b, nil)
		watchGrants(t, nodes, holder, 2*longestWait(b))

		a.Stop()
		watchGrants(t, nodes, holder, longestWait(b)-b.Options.FailureTimeout)
		if trouble := troubleOf(b); !strings.Contains(trouble, "waits up to") || !strings.Contains(trouble, a.Addr) {
			t.Errorf("got the trouble %q, want a bounded wait for a", trouble)
		}

		time.Sleep(2 * b.Options.FailureTimeout)
		if s := b.Node.Status(); !b.Node.Serving() || s.Doubt == nil {
			t.Errorf("serves: %t, with the doubt %v, want it to serve in doubt", b.Node.Serving(), s.Doubt)
		}
	})
}

func TestRecoveryLetsANodeServeBesideItsFormerPeer(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		nodes, _ := startWithLocks(t, 2, nil)
		a, b := nodes[0], nodes[1]
		waysToApply["restart"](t, b, nil)

		shown, err := b.Node.Recover(replication.RecoveryRequest{DryRun: true})
		if err != nil || !strings.Contains(shown.Doubt.Cause, "may go on granting the same keys: "+a.Addr) || b.Node.Serving() {
			t.Fatalf("the dry run returned %+v, %v, and b serves: %t", shown.Doubt, err, b.Node.Serving())
		}
		if _, err := b.Node.Recover(replication.RecoveryRequest{}); err != nil {
			t.Fatal(err)
		}
		poll.Until(t, "b serves", b.Node.Serving)

		waysToApply["restart"](t, b, nil)
		if !b.Node.Serving() {
			t.Errorf("b waits again after a restart: %s", troubleOf(b))
		}
	})
}

// The old addresses still lead to the nodes, as when names replace IP addresses.
func TestRenamedNodesDoNotWaitForTheirOldAddresses(t *testing.T) {
	t.Parallel()
	for _, way := range []string{"reload", "restart", "full stop"} {
		for _, renamed := range [][]int{{0}, {1}, {0, 1}} {
			hosttest.BubbleRun(t, fmt.Sprint(way, renamed), func(t *testing.T) {
				nodes := hosttest.StartAll(t, hosttest.NewJournaledCluster(t, 2, nil))
				caller := nodes[0].Caller()
				caller.Acquire("3600", "k")
				caller.HangUp()

				peers := slices.Clone(nodes[0].Peers)
				for _, i := range renamed {
					peers[i] = "new" + peers[i]
				}
				if way == "full stop" {
					nodes[0].Stop()
					nodes[1].Stop()
				}
				for i, n := range nodes {
					applyNewNames(n, peers[i], peers, way == "reload")
					time.Sleep(n.Options.FailureTimeout)
				}

				first := nodes[0].AwaitStatus("leads", func(s replication.Status) bool { return len(s.Synced) == 1 })
				if held := nodes[0].Node.Stats().Held; held != 1 || first.Doubt != nil {
					t.Errorf("got %d locks and the doubt %v, want 1 and none", held, first.Doubt)
				}
			})
		}
	}
}

func applyNewNames(n *node, advertise string, peers []string, reload bool) {
	dial := n.Dial
	n.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
		return dial(ctx, strings.TrimPrefix(addr, "new"))
	}
	n.Advertise, n.Peers = advertise, peers
	if reload {
		n.MustReload()
		return
	}

	if n.Node != nil {
		n.Stop()
	}
	n.Start()
}

func TestFormerPeerThatAListedPeerReachesKeepsNoClusterDown(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		nodes, holder := startWithLocks(t, 3, nil)
		for _, n := range slices.Backward(nodes) {
			n.Stop()
		}

		nodes[0].Peers = nodes[0].Peers[:2]
		for _, n := range slices.Backward(nodes) {
			n.Start()
		}
		hosttest.AwaitSettled(t, nodes[0], nodes[1])
		holder.ExpectHeldAt(nodes[0])
	})
}

func TestNodeThatLeftAQuorumAndItsStoppedPeersServesAlone(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		nodes, holder := startWithLocks(t, 3, hosttest.WithQuorum)
		a := nodes[0]
		for _, n := range nodes {
			n.Options.Quorum = false
			n.MustReload()
		}
		a.AwaitStatus("has left the quorum", func(s replication.Status) bool { return s.Quorum == nil && len(s.Synced) == 2 })
		waysToApply["reload"](t, a, nil)

		nodes[1].Stop()
		nodes[2].Stop()
		synctest.Wait() // A stop does not wait for the peers to read its last message.
		a.Peers = nil
		a.MustReload()
		poll.Until(t, "a serves", a.Node.Serving)
		holder.ExpectHeldAt(a)
	})
}

// Each restart within one second takes a later generation, so the stored one gets ahead of the clock.
func TestTokensGrowAfterAReloadOfAWaitingNode(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		nodes := hosttest.StartAll(t, hosttest.NewJournaledCluster(t, 2, nil))
		a, b := nodes[0], nodes[1]
		for range 10 {
			waysToApply["restart"](t, a, a.Peers)
			hosttest.AwaitSettled(t, a, b)
		}
		before := a.Node.Status().Generation
		b.Stop()
		a.Stop()

		b.Start()
		b.Peers = nil
		b.MustReload()
		poll.Until(t, "b serves", b.Node.Serving)
		if after := b.Node.Status().Generation; after <= before {
			t.Errorf("got the generation %d after %d", after, before)
		}
	})
}
