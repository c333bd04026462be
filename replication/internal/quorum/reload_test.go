package quorum_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/config"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
)

func TestQuorumRefusesReloadsThatEndangerIt(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		nodes := hosttest.NewJournaledCluster(t, 4, hosttest.WithQuorum)
		hosttest.StartAll(t, nodes)
		h, n, all := hosttest.HoldLocks(t, nodes, 3), nodes[0], nodes[0].Peers
		for _, gone := range nodes[2:] {
			gone.Kill()
		}
		n.AwaitStatus("misses two voters", func(s replication.Status) bool { return s.Quorum.Reachable == 2 })
		for want, change := range map[string]func(*replication.Settings){
			"could grant the same keys alone":  func(s *replication.Settings) { s.Cluster.Peers, s.Options.Quorum = nil, false },
			"to change its address":            func(s *replication.Settings) { s.Cluster.Advertise = all[1] },
			"only 1 of the remaining 2 voters": func(s *replication.Settings) { s.Cluster.Peers = []string{all[0], all[2], "127.0.0.1:1"} },
			"only 1 of the remaining 3 voters": func(s *replication.Settings) { s.Cluster.Peers = slices.Delete(slices.Clone(all), 1, 2) },
		} {
			s := n.Settings()
			change(&s)
			if err := n.Node.CheckReload(s); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want an error with %q", err, want)
			}
		}
		nodes[2].Start()
		h.Acquire()
		h.ExpectHeldAt(n)
	})
}

func TestForcedReleaseNeedsTheMajority(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		nodes := hosttest.StartQuorum(t, 3)
		h := hosttest.HoldLocks(t, nodes, 2)
		if _, err := nodes[0].Node.ForceRelease(h.Locks[1].Key(), h.Locks[1].Token()); err != nil {
			t.Fatal(err)
		}
		h.Locks = h.Locks[:1]
		nodes[0].LosePower()
		hosttest.AwaitSettled(t, nodes[1], nodes[2])
		h.ExpectHeldAt(nodes[1])
		nodes[2].Kill()
		if _, err := nodes[1].Node.ForceRelease(h.Locks[0].Key(), h.Locks[0].Token()); !errors.Is(err, replication.ErrNotActive) {
			t.Errorf("without a majority: got %v, want ErrNotActive", err)
		}
		nodes[2].Start() // Without a majority, the holder would try to release its lock for five seconds.
	})
}

func TestWaiterIsServedAfterARecoveredNodeIsReloadedWithoutPeers(t *testing.T) {
	t.Parallel()
	for _, keepsAddress := range []bool{false, true} {
		hosttest.BubbleRun(t, fmt.Sprint("keeps its address: ", keepsAddress), func(t *testing.T) {
			nodes := hosttest.StartQuorum(t, 3)
			n := nodes[0]
			nodes[1].Kill()
			nodes[2].Kill()
			time.Sleep(10 * time.Second)
			if _, err := n.Node.Recover(replication.RecoveryRequest{}); err != nil {
				t.Fatal(err)
			}

			locks := hosttest.NewLockClient(t, nodes[:1])
			held, err := locks.Acquire(t.Context(), "k", client.WithLease(time.Minute))
			if err != nil {
				t.Fatal(err)
			}
			granted := make(chan error, 1)
			go func() {
				ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
				defer cancel()
				_, err := locks.Acquire(ctx, "k")
				granted <- err
			}()
			time.Sleep(time.Second)

			single := n.Settings()
			single.Options.Quorum, single.Cluster.Peers = false, []string{n.Addr}
			if !keepsAddress {
				single.Cluster = config.Cluster{}
			}
			if err := n.Node.CheckReload(single); err != nil {
				t.Fatal(err)
			}
			n.Node.Reconfigure(single)
			time.Sleep(time.Second)
			n.AwaitStatus("has left the quorum", func(s replication.Status) bool { return s.Quorum == nil })
			if err := errors.Join(held.Release(t.Context()), <-granted); err != nil {
				t.Error(err)
			}
		})
	}
}
