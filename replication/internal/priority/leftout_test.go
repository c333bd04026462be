package priority_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/test/effort"
)

// These are the wrong files that list some peers, but not one that goes on running.

// listsWithout return the list that a mistake makes of the right one.
var listsWithout = map[string]func(right []string, addr string) []string{
	"lacks": without,
	"misspells": func(right []string, addr string) []string {
		wrong := slices.Clone(right)
		wrong[slices.Index(right, addr)] = "misspelt" + addr
		return wrong
	},
}

func without(peers []string, addr string) []string {
	return slices.DeleteFunc(slices.Clone(peers), func(other string) bool { return other == addr })
}

// expectService is like watchGrants, but a node must serve at the end. It returns that node.
func expectService(t *testing.T, nodes []*node, holder *hosttest.Holder, d time.Duration) *node {
	t.Helper()
	serving := watchGrants(t, nodes, holder, d)
	if len(serving) == 0 {
		t.Fatal("no node serves")
	}
	return serving[0]
}

// repairLists gives every node the right list, starts those that are down, and checks the cluster.
func repairLists(t *testing.T, nodes []*node, holder *hosttest.Holder, right []string) {
	t.Helper()
	for _, n := range nodes {
		n.Peers = right
		if n.Node == nil {
			n.Start()
		} else {
			n.MustReload()
		}
		watchGrants(t, nodes, holder, 2*n.Options.FailureTimeout)
	}
	expectWhole(t, nodes, holder)
}

// leaveOut reloads the other nodes without one that goes on running. It then restarts them in the given order.
func leaveOut(t *testing.T, nodes []*node, holder *hosttest.Holder, left *node, file string, order []*node) {
	t.Helper()
	for _, n := range order {
		waysToApply["reload"](t, n, listsWithout[file](left.Peers, left.Addr))
	}
	for _, n := range order {
		expectService(t, nodes, holder, 4*n.Options.FailureTimeout)
		n.Stop()
		watchGrants(t, nodes, holder, 2*n.Options.FailureTimeout)
		n.Start()
	}
	expectService(t, nodes, holder, 4*left.Options.FailureTimeout)
}

func TestNodeThatAllListsLeaveOutStaysPassiveWhileItsPeersRestart(t *testing.T) {
	t.Parallel()
	orders := [][3]int{{0, 1, 2}, {1, 0, 2}, {0, 2, 1}, {2, 0, 1}} // The last one is left out.
	if effort.Quick() {
		orders = orders[:2]
	}
	for _, order := range orders {
		for file := range listsWithout {
			for _, sync := range []bool{false, true} {
				hosttest.BubbleRun(t, fmt.Sprintf("the list %s the last of %v, sync %t", file, order, sync), func(t *testing.T) {
					nodes, holder := startWithLocks(t, 3, func(o *replication.Options) { o.Sync = sync })
					left, others := nodes[order[2]], []*node{nodes[order[0]], nodes[order[1]]}
					leaveOut(t, nodes, holder, left, file, others)

					if expectService(t, nodes, holder, longestWait(left)) == left {
						t.Error("the node that is left out serves")
					}
					if trouble := troubleOf(left); !strings.Contains(trouble, others[0].Addr) {
						t.Errorf("its status %q does not name the peer that rejects it", trouble)
					}
					repairLists(t, nodes, holder, left.Peers)
				})
			}
		}
	}
}

func TestLeftOutNodeTakesOverOnceItsPeersAreDead(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		nodes, holder := startWithLocks(t, 3, nil)
		a, b, c := nodes[0], nodes[1], nodes[2]
		leaveOut(t, nodes, holder, c, "lacks", []*node{a, b})

		a.Kill()
		if expectService(t, nodes, holder, 4*c.Options.FailureTimeout) != b {
			t.Fatal("the node that is left out has taken over, although a peer still runs")
		}
		b.Kill()
		expectService(t, nodes, holder, c.Options.FailureTimeout)
	})
}

func TestOneNodeServesWhenTheActiveOneEndsAndAStandbyLeavesOutTheOther(t *testing.T) {
	t.Parallel()
	for ending, end := range map[string]func(*node){"stops": (*node).Stop, "crashes": (*node).Kill} {
		for file, wrongList := range listsWithout {
			for way, apply := range waysToApply {
				for _, wrong := range []int{1, 2} {
					name := fmt.Sprintf("%s of node %d whose list %s the other, and the active node %s", way, wrong, file, ending)
					hosttest.BubbleRun(t, name, func(t *testing.T) {
						nodes, holder := startWithLocks(t, 3, nil)
						right, timeout := nodes[0].Peers, nodes[0].Options.FailureTimeout
						time.Sleep(2 * time.Second) // The housekeeping saves the peers that a node has met once a second.
						apply(t, nodes[wrong], wrongList(right, nodes[3-wrong].Addr))
						watchGrants(t, nodes, holder, 2*timeout)
						hosttest.AwaitSettled(t, nodes[0], nodes[1:]...)

						end(nodes[0])
						expectService(t, nodes, holder, 2*timeout)
						expectService(t, nodes, holder, longestWait(nodes[0])+4*timeout)
						repairLists(t, nodes, holder, right)
					})
				}
			}
		}
	}
}

func TestAddedNodeCanTakeOverWhateverTheOrderOfTheChange(t *testing.T) {
	t.Parallel()
	for _, order := range [][3]int{{0, 1, 2}, {0, 2, 1}, {1, 0, 2}, {1, 2, 0}, {2, 0, 1}, {2, 1, 0}} {
		hosttest.BubbleRun(t, fmt.Sprint(order), func(t *testing.T) {
			nodes := hosttest.NewJournaledCluster(t, 3, nil)
			a, b, added := nodes[0], nodes[1], nodes[2]
			all, timeout := added.Peers, added.Options.FailureTimeout
			a.Peers, b.Peers = all[:2], all[:2]
			holder := hosttest.HoldLocks(t, hosttest.StartAll(t, nodes[:2]), 3)

			for _, i := range order {
				if nodes[i] == added {
					added.Start()
				} else {
					waysToApply["reload"](t, nodes[i], all)
				}
				expectService(t, nodes, holder, 2*timeout)
			}
			expectWhole(t, nodes, holder)

			a.Kill()
			expectService(t, nodes, holder, timeout)
			b.Kill()
			expectService(t, nodes, holder, timeout)
		})
	}
}

func TestLastNodeCanTakeOverWhateverTheOrderOfARemoval(t *testing.T) {
	t.Parallel()
	for _, order := range [][3]int{{0, 1, 2}, {0, 2, 1}, {1, 0, 2}, {1, 2, 0}, {2, 0, 1}, {2, 1, 0}} {
		hosttest.BubbleRun(t, fmt.Sprint(order), func(t *testing.T) {
			nodes, holder := startWithLocks(t, 3, nil)
			removed := nodes[order[0]]
			timeout := removed.Options.FailureTimeout
			removed.Stop()
			for _, i := range order[1:] {
				waysToApply["reload"](t, nodes[i], without(removed.Peers, removed.Addr))
				expectService(t, nodes, holder, 2*timeout)
			}

			expectService(t, nodes, holder, 2*timeout).Kill()
			expectService(t, nodes, holder, timeout)
		})
	}
}
