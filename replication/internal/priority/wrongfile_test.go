package priority_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/internal/copies"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/poll"
)

type node = hosttest.ClusterNode

// wrongFiles return the peers list that a mistake gives a node.
var wrongFiles = map[string]func(n *node) []string{
	"no cluster":  func(*node) []string { return nil },
	"only itself": func(n *node) []string { return []string{n.Addr} },
	"misspelt peers": func(n *node) (peers []string) {
		for _, addr := range n.Peers {
			if addr != n.Addr {
				addr = "misspelt" + addr
			}
			peers = append(peers, addr)
		}
		return peers
	},
}

// waysToApply give a node a wrong list.
var waysToApply = map[string]func(t *testing.T, n *node, peers []string){
	"reload": func(t *testing.T, n *node, peers []string) {
		right := n.Peers
		n.Peers = peers
		err := n.Reload()
		if len(peers) > 1 {
			if err != nil {
				t.Fatalf("a list that may rename the peers was refused: %v", err)
			}
			return
		}

		n.Peers = right
		if err == nil {
			t.Fatal("the reload was accepted")
		}
		expectWaysOut(t, err.Error(), right, n)
	},
	"restart": func(_ *testing.T, n *node, peers []string) {
		n.Stop()
		n.Peers = peers
		n.Start()
	},
	"crash": func(_ *testing.T, n *node, peers []string) {
		n.Kill()
		time.Sleep(n.Options.Heartbeat)
		n.Peers = peers
		n.Start()
	},
}

// expectWaysOut checks that a message names another node of the cluster, and all that an operator can do.
func expectWaysOut(t *testing.T, message string, cluster []string, n *node) {
	t.Helper()
	if !slices.ContainsFunc(cluster, func(addr string) bool { return addr != n.Addr && strings.Contains(message, addr) }) {
		t.Errorf("%q names no peer", message)
	}
	for _, way := range []string{"list ", "stop it", "caddylock recover"} {
		if !strings.Contains(message, way) {
			t.Errorf("%q lacks %q", message, way)
		}
	}
}

func troubleOf(n *node) string {
	for _, p := range n.Node.Status().Peers {
		if p.This {
			return p.Trouble
		}
	}
	return ""
}

func longestWait(n *node) time.Duration { return copies.LongestWait(n.Options.FailureTimeout) }

// startWithLocks starts a cluster with journals, and takes some locks there.
func startWithLocks(t *testing.T, size int, change func(*replication.Options)) ([]*node, *hosttest.Holder) {
	t.Helper()
	nodes := hosttest.StartAll(t, hosttest.NewJournaledCluster(t, size, change))
	holder := hosttest.HoldLocks(t, nodes, 3)
	for _, n := range nodes {
		holder.ExpectHeldAt(n)
	}
	return nodes, holder
}

// watchGrants lets time pass. It fails if two nodes serve meanwhile, or one that lacks the locks.
func watchGrants(t *testing.T, nodes []*node, holder *hosttest.Holder, d time.Duration) (serving []*node) {
	t.Helper()
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(nodes[0].Options.Heartbeat) {
		serving = slices.DeleteFunc(slices.Clone(nodes), func(n *node) bool { return n.Node == nil || !n.Node.Serving() })
		if len(serving) > 1 {
			t.Fatalf("%s and %s both serve", serving[0].Addr, serving[1].Addr)
		}
		if len(serving) == 1 && serving[0].Node.Stats().Held != len(holder.Locks) {
			t.Fatalf("%s serves with %d of %d locks", serving[0].Addr, serving[0].Node.Stats().Held, len(holder.Locks))
		}
	}
	return serving
}

// expectWhole checks that the first node leads all others, with all locks and growing tokens, and without a doubt.
func expectWhole(t *testing.T, nodes []*node, holder *hosttest.Holder) {
	t.Helper()
	hosttest.AwaitSettled(t, nodes[0], nodes[1:]...)
	holder.Acquire()
	for _, n := range nodes {
		holder.ExpectHeldAt(n)
		n.AwaitStatus("has no doubt", func(s replication.Status) bool { return s.Doubt == nil })
	}
}

func TestWrongFileAndItsRepairCostNoLock(t *testing.T) {
	t.Parallel()
	sizes := []int{2, 3}
	if effort.Quick() {
		sizes = sizes[:1]
	}
	for _, size := range sizes {
		victims := map[string][]int{"the active node": {0}, "a standby": {size - 1}, "all nodes": []int{0, 1, 2}[:size]}
		for who, indexes := range victims {
			for file := range wrongFiles {
				for way := range waysToApply {
					hosttest.BubbleRun(t, fmt.Sprintf("%s of %s with %s, of %d", way, who, file, size), func(t *testing.T) {
						playWrongFile(t, size, indexes, file, way)
					})
				}
			}
		}
	}
}

func playWrongFile(t *testing.T, size int, victims []int, file, way string) {
	// Larger clusters cover the other mode, and the journal whose doubts stop all grants.
	nodes, holder := startWithLocks(t, size, func(o *replication.Options) {
		if size > 2 {
			o.Sync, o.Journal = true, replication.JournalFsync
		}
	})
	right, timeout := nodes[0].Peers, nodes[0].Options.FailureTimeout
	core, logs := observer.New(zap.ErrorLevel)
	for _, i := range victims {
		nodes[i].Log = zap.New(core)
		waysToApply[way](t, nodes[i], wrongFiles[file](nodes[i]))
		watchGrants(t, nodes, holder, 2*timeout)
	}

	serving := watchGrants(t, nodes, holder, longestWait(nodes[0])+4*timeout)
	if len(serving) == 0 && (way == "reload" || len(victims) < size) {
		t.Error("no node serves")
	}
	if way != "reload" {
		for _, i := range victims {
			trouble := troubleOf(nodes[i])
			expectWaysOut(t, trouble, right, nodes[i])
			for _, want := range []string{"address was reused", "data is a copy", "both would grant the same keys"} {
				if !strings.Contains(trouble, want) {
					t.Errorf("%q lacks %q", trouble, want)
				}
			}
		}
		lines := logs.FilterField(zap.String("event", "peer-left-out")).All()
		if len(lines) < len(victims) {
			t.Fatalf("got %d lines about a peer that is left out, want one from each of %d nodes", len(lines), len(victims))
		}
		expectWaysOut(t, fmt.Sprint(lines[0].Message, lines[0].ContextMap()), right, nodes[victims[0]])
	}

	for _, i := range victims {
		nodes[i].Peers = right
		nodes[i].MustReload()
		watchGrants(t, nodes, holder, 2*timeout)
	}
	expectWhole(t, nodes, holder)
}

func TestTwoNodesThatLeaveOutTheActiveOneDoNotFormACluster(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		nodes, holder := startWithLocks(t, 3, nil)
		for _, n := range nodes[1:] {
			waysToApply["restart"](t, n, nodes[0].Peers[1:])
			watchGrants(t, nodes, holder, 2*n.Options.FailureTimeout)
		}
		watchGrants(t, nodes, holder, 2*longestWait(nodes[0]))
	})
}

func TestStandbyThatLeavesOutAnotherDoesNotTakeOverBesideIt(t *testing.T) {
	t.Parallel()
	for _, wrong := range []int{1, 2} {
		hosttest.BubbleRun(t, fmt.Sprint("node ", wrong), func(t *testing.T) {
			nodes, holder := startWithLocks(t, 3, nil)
			waysToApply["restart"](t, nodes[wrong], []string{nodes[0].Addr, nodes[wrong].Addr})
			hosttest.AwaitSettled(t, nodes[0], nodes[1:]...)

			nodes[0].Kill()
			if serving := watchGrants(t, nodes, holder, 2*longestWait(nodes[0])); len(serving) == 0 {
				t.Error("no node serves")
			}
		})
	}
}

func TestNewNodeInTheListDoesNotReplaceARunningPeer(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		nodes := hosttest.NewJournaledCluster(t, 3, nil)
		a, b, c := nodes[0], nodes[1], nodes[2]
		a.Peers, b.Peers, c.Peers = []string{a.Addr, b.Addr}, []string{a.Addr, b.Addr}, []string{a.Addr, c.Addr}
		holder := hosttest.HoldLocks(t, hosttest.StartAll(t, nodes[:2]), 3)

		waysToApply["restart"](t, a, c.Peers)
		c.Start()
		watchGrants(t, nodes, holder, 2*longestWait(a))
	})
}

func TestNodesThatRestartTogetherWithoutPeersWaitForEachOther(t *testing.T) {
	t.Parallel()
	for first := range 2 {
		hosttest.BubbleRun(t, fmt.Sprint("node ", first, " first"), func(t *testing.T) {
			nodes, holder := startWithLocks(t, 2, nil)
			right := nodes[0].Peers
			for _, n := range nodes {
				n.Stop()
				n.Peers = nil
			}
			nodes[first].Start()
			nodes[1-first].Start()
			watchGrants(t, nodes, holder, 2*longestWait(nodes[0]))

			for _, n := range nodes {
				n.Peers = right
				n.MustReload()
			}
			expectWhole(t, nodes, holder)
		})
	}
}

func TestNodeThatWasStoppedLastWaitsForAPeerThatServesAlone(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		nodes, _ := startWithLocks(t, 2, nil)
		a, b := nodes[0], nodes[1]
		a.Stop()
		b.Stop()
		a.Peers, b.Peers = nil, nil
		a.Start()
		poll.Until(t, "a serves", a.Node.Serving)
		b.Start()

		time.Sleep(2 * longestWait(b))
		if !a.Node.Serving() || b.Node.Serving() {
			t.Errorf("a serves: %t, b serves: %t, want only a", a.Node.Serving(), b.Node.Serving())
		}
	})
}

func TestRejectedNodeThatIsReloadedWithoutPeersGoesOnWaiting(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		nodes, holder := startWithLocks(t, 2, nil)
		a, b := nodes[0], nodes[1]
		b.Stop()
		synctest.Wait() // A stop does not wait for the peer to read its last message.
		a.Peers = nil
		a.MustReload()
		b.Start()
		poll.Until(t, "b is held back", func() bool { return strings.Contains(troubleOf(b), "handshake") })

		b.Peers = nil
		b.MustReload()
		watchGrants(t, nodes, holder, 2*longestWait(b))
	})
}
