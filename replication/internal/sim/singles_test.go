package sim

import (
	"fmt"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/test/effort"
)

// union describes how the single nodes a, b and c become a cluster. They have started in the order b, a, c,
// so the newest table is not the one of the highest priority.
type union struct {
	mode string
	// holders names the nodes that have a lock, and order all nodes as they get their peers.
	holders, order string
	// how is the step that ends a single node, or "reloads".
	how string
	// pause is the time between two nodes, both at their first start and as they get their peers.
	pause string
	// othersAreNew reports whether the nodes without a lock have never run.
	othersAreNew bool
}

func TestSingleNodesKeepTheirLocksWhenTheyBecomeCluster(t *testing.T) {
	t.Parallel()
	var unions []union
	for _, holders := range []string{"", "a", "b", "c", "abc"} {
		for _, order := range []string{"abc", "acb", "bac", "bca", "cab", "cba"} {
			for _, how := range []string{"is stopped", "dies", "reloads"} {
				for _, pause := range []string{"20ms", "5s"} {
					unions = append(unions, union{"", holders, order, how, pause, false}, union{"", holders, order, how, pause, true})
				}
			}
		}
	}

	for _, mode := range []string{"async", "sync", "quorum"} {
		for i := 0; i < len(unions); i += effort.Of(13, 1) {
			u := unions[i]
			u.mode = mode
			t.Run(fmt.Sprint(u), func(t *testing.T) { u.play(newStory(t, uint64(i+1))) })
		}
	}
}

func (u union) play(s *story) {
	for name := range strings.SplitSeq("bac", "") {
		s.do(name + " has no peers")
		holds := strings.Contains(u.holders, name)
		if holds || !u.othersAreNew {
			s.do(name + " starts")
		}
		if holds {
			s.holdAtSingle(name, keyOfSingle(name))
		}
		s.do("+ " + u.pause)
	}

	u.unite(s)
	for name := range strings.SplitSeq("abc", "") {
		s.do(name + " is not in doubt")
		for holder := range strings.SplitSeq(u.holders, "") {
			s.do(fmt.Sprintf("user%s holds %s at %s", holder, keyOfSingle(holder), name))
		}
	}
}

func keyOfSingle(node string) string { return keyNames[node[0]-'a'] }

// holdAtSingle lets a caller that is named after the node acquire a key there.
func (s *story) holdAtSingle(node, key string) {
	user := "user" + node
	s.do(user + " dials " + node)
	s.do(user + "< H lock/1 active - *")
	s.do(user + "> A#1 600 0 " + key)
	s.do(user + "< A#1 * " + key)
	s.do(user + " hangs up")
}

func (u union) unite(s *story) {
	if u.mode == "quorum" {
		s.w.quorum = newQuorumModel(quorumRoughSwitch)
		s.w.quorum.unsafe = true
	}

	for name := range strings.SplitSeq(u.order, "") {
		h := s.node(name)
		if h.proc != nil && u.how != "reloads" {
			s.do(name + " " + u.how)
		}

		h.options.Sync = u.mode == "sync"
		h.options.Quorum = u.mode == "quorum"
		s.do(name + " has the peers a, b, c")
		h.boot()
		s.do("+ " + u.pause)
	}

	s.do("+ 5s")
	if got := s.active().proc.node.Status().Replication; got != u.mode {
		s.fail("the cluster runs replication %s", got)
	}
}

func TestKeyOfTwoSingleNodesStaysWithTheGreaterToken(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{"async", "sync", "quorum"} {
		s := newStory(t, 1)
		for name := range strings.SplitSeq("bac", "") {
			s.do(name + " has no peers")
			s.do(name + " starts")
			s.do("+ 2s")
		}
		s.holdAtSingle("b", "orders/1")
		s.holdAtSingle("a", "orders/1")

		union{mode: mode, order: "cab", how: "is stopped", pause: "3s"}.unite(s)
		s.do("usera holds orders/1")
		s.do("c logs conflict")
	}
}

func TestSingleNodeThatJoinsFormedQuorumIsInDoubtOnlyIfItHadLocks(t *testing.T) {
	t.Parallel()
	s := newStory(t, 1)
	for name := range strings.SplitSeq("abcde", "") {
		s.do(name + " has no peers")
		s.do(name + " starts")
	}
	s.holdAtSingle("d", "orders/1")
	s.do("d is stopped")
	s.do("e is stopped")
	union{mode: "quorum", order: "abc", how: "is stopped", pause: "20ms"}.unite(s)

	for _, h := range s.w.hosts {
		h.options.Quorum = true
		s.do(h.name + " has the peers a, b, c, d, e")
		h.boot()
	}
	s.do("+ 5s")
	s.expectDoubt([]string{"d", "follows"})
	s.do("e is not in doubt")
}
