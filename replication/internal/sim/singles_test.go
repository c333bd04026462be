package sim

import (
	"fmt"
	"strings"
	"testing"
	"time"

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
	// imported reports whether the nodes' files have no lineage, as in an earlier release.
	imported bool
}

func TestSingleNodesKeepTheirLocksWhenTheyBecomeCluster(t *testing.T) {
	effort.SkipIfQuick(t)
	t.Parallel()
	var unions []union
	for _, holders := range []string{"", "a", "b", "c", "abc"} {
		for _, order := range []string{"abc", "acb", "bac", "bca", "cab", "cba"} {
			for _, how := range []string{"is stopped", "dies", "reloads"} {
				for _, pause := range []string{"20ms", "5s"} {
					unions = append(unions, union{holders: holders, order: order, how: how, pause: pause}.variants()...)
				}
			}
		}
	}

	for _, mode := range []string{"async", "sync", "quorum"} {
		for i := 0; i < len(unions); i += effort.Of(67, 1) {
			u := unions[i]
			u.mode = mode
			t.Run(fmt.Sprint(u), func(t *testing.T) { u.play(newStory(t, uint64(i+1))) })
		}
	}
}

func (u union) variants() (all []union) {
	for _, u.othersAreNew = range []bool{false, true} {
		for _, u.imported = range []bool{false, true} {
			if !u.imported || u.how != "reloads" {
				all = append(all, u)
			}
		}
	}
	return all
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

	// Such a journal could belong to a cluster whose standbys have taken over, and then lost their disks.
	mayDoubt := u.imported && u.how == "dies" && u.othersAreNew

	u.unite(s)
	for name := range strings.SplitSeq("abc", "") {
		if !mayDoubt {
			s.do(name + " is not in doubt")
		}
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
		if u.imported {
			s.do("the files of " + name + " are from before the manifest")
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

// besideQuorum forms a quorum of a, b and c. The single nodes d and e have died, and d has a lock.
func besideQuorum(t *testing.T, seed uint64) *story {
	s := newStory(t, seed)
	for name := range strings.SplitSeq("abcde", "") {
		s.do(name + " has no peers")
		s.do(name + " starts")
	}
	s.holdAtSingle("d", "orders/1")
	s.do("d dies, then e dies")
	union{mode: "quorum", order: "abc", how: "is stopped", pause: "20ms"}.unite(s)
	return s
}

func (s *story) growQuorum() {
	for _, h := range s.w.hosts {
		h.options.Quorum = true
		s.do(h.name + " has the peers a, b, c, d, e")
		h.boot()
	}
	s.do("+ 5s")
}

func TestSingleNodeThatJoinsFormedQuorumIsInDoubtOnlyIfItHadLocks(t *testing.T) {
	t.Parallel()
	s := besideQuorum(t, 1)
	s.growQuorum()
	s.expectDoubt([]string{"d", "follows"})
	s.do("d logs locks-in-doubt")
	s.do("a reports trouble with d: in doubt")
	s.do("e is not in doubt")

	s.do("an operator recovers d")
	s.do("+ 1s")
	s.do("a reports no trouble with d")
}

func TestQuorumDoesNotMakeUpForTheLossOfASingleNode(t *testing.T) {
	t.Parallel()
	s := besideQuorum(t, 1)
	s.do("the journal of d is emptied")
	s.growQuorum()
	s.expectDoubt([]string{"d", "follows"})
}

func TestDoubtIsOnTheDiskBeforeAQuorumReplacesTheLocks(t *testing.T) {
	t.Parallel()
	for seed := range uint64(4) {
		s := besideQuorum(t, seed)
		d := s.node("d")
		s.w.onLog = func(h *host, event string) {
			if event == "locks-in-doubt" && h.proc != nil {
				h.proc.nextDelay = time.Minute // That goroutine saves the manifest.
			}
		}
		s.growQuorum()

		d.crash(false)
		s.w.onLog = s.eventLogged
		s.do("d starts")
		s.do("+ 5s")
		s.expectDoubt([]string{"d", "follows"})
	}
}

// dieApart leaves b active. a has died with a lock that b lacks, and c has died before that.
func dieApart(t *testing.T) *story {
	s := newStory(t, 1)
	s.do("the cluster is a, b, c")
	s.do("c dies")
	s.do("a and b cannot reach each other")
	s.holdAtSingle("a", "orders/1")
	s.do("a dies")
	s.do("+ 5s")
	s.do("the network heals")
	return s
}

func (s *story) wantQuorum() {
	s.w.quorum = newQuorumModel(quorumRoughSwitch)
	s.w.quorum.unsafe = true
	for _, h := range s.w.hosts {
		h.options.Quorum = true
		h.reconfigure()
	}
}

func TestFounderWithOnlyAPartOfTheLatestCopyIsInDoubt(t *testing.T) {
	t.Parallel()
	s := dieApart(t)
	s.do("before a gets the 60th snapshot from b: b cannot reach a")
	s.do("a starts")
	s.do("time passes until then")
	s.do("b loses power, then the disk of b is lost")
	s.do("the network heals")

	s.wantQuorum()
	s.do("c starts")
	s.do("b starts")
	s.do("+ 10s")
	s.do("a logs quorum-founded")
	s.do("a serves in doubt")
}

func TestFoundingMergesLocksThatAFetchHadOverwritten(t *testing.T) {
	t.Parallel()
	s := dieApart(t)
	s.do("b is stopped")
	s.do("before a gets the end of a copy from b: b cannot reach a")
	s.node("a").boot()
	s.node("b").boot()
	s.wantQuorum()
	s.do("time passes until then")

	s.do("c starts")
	s.do("+ 200ms")
	s.do("a logs quorum-entered")
	s.do("the network heals")
	s.do("+ 10s")
	s.do("b logs quorum-founded")
	s.do("usera holds orders/1")
	s.do("a is not in doubt")
}
