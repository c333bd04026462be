package session_test

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/access"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/test/nodetest"
)

// replica is a client that holds the key "group". Its tests need a bubble.
type replica struct {
	*nodetest.Caller
	t           *testing.T
	name, token string
	conns       int
}

func join(t *testing.T, c *nodetest.Caller, name string) *replica {
	r := &replica{t: t, name: name}
	r.connect(c)
	r.token = c.Acquire("300/*", "group")
	return r
}

func (r *replica) connect(c *nodetest.Caller) {
	r.Caller = c
	r.conns++
	c.Call(fmt.Sprintf("H %s.web3.7Qe2mVtKx0Yp4LrWc9sNda %d", r.name, r.conns))
}

func (r *replica) crash() {
	r.HangUp()
	synctest.Wait()
}

func (r *replica) expectRank(rank, holders int) {
	r.t.Helper()
	r.Send("K+rank=" + r.token + " 0 who group")
	got := strings.Fields(r.ReceiveReply())
	if got[0] != fmt.Sprint("W+rank=", rank) || got[2] != fmt.Sprint(holders) {
		r.t.Errorf("%s: got %q, want the rank %d among %d", r.name, got, rank, holders)
	}
}

func TestCrashedReplicaAndItsRestartDoNotCountInAnyMode(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{"async", "sync", "quorum"} {
		hosttest.BubbleRun(t, mode, func(t *testing.T) {
			nodes := hosttest.StartAll(t, hosttest.NewJournaledCluster(t, 3, func(o *replication.Options) {
				o.Sync, o.Quorum = mode == "sync", mode == "quorum"
			}))
			a, sick, b := join(t, nodes[0].Caller(), "a"), join(t, nodes[0].Caller(), "sick"), join(t, nodes[0].Caller(), "b")
			b.expectRank(3, 3)

			time.Sleep(5 * time.Second)
			sick.crash()
			time.Sleep(time.Second)
			restarted := join(t, nodes[0].Caller(), "restarted")
			time.Sleep(3 * time.Second)
			a.expectRank(1, 2)
			b.expectRank(2, 2)
			restarted.expectRank(0, 4)
			if got := strings.Fields(a.Call("K 0 who group")); got[2] != "4" {
				t.Errorf("without +rank: got %q, want 4 holders", got)
			}

			// The next active node knows none of the clients, but it knows the ages of their grants.
			time.Sleep(time.Minute)
			late := join(t, nodes[0].Caller(), "late")
			time.Sleep(time.Second)
			nodes[0].Kill()
			hosttest.AwaitSettled(t, nodes[1], nodes[2])
			for _, r := range []*replica{b, a, restarted, late} {
				r.connect(nodes[1].Caller())
				r.expectRank(0, 5)
			}
			time.Sleep(3 * time.Second)
			b.expectRank(2, 3)
			restarted.expectRank(3, 3)
			late.expectRank(0, 5)

			sick.connect(nodes[1].Caller())
			sick.expectRank(2, 5)
			late.expectRank(5, 5)
		})
	}
}

func TestOnlyTheActiveNodeTellsOfAHoldersAbsence(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{"async", "quorum"} {
		hosttest.BubbleRun(t, mode, func(t *testing.T) {
			nodes := hosttest.StartAll(t, hosttest.NewJournaledCluster(t, 3, func(o *replication.Options) { o.Quorum = mode == "quorum" }))
			holder := join(t, nodes[0].Caller(), "holder")
			lock, _, _ := nodes[0].Node.Lock("group")
			expect := func(n *hosttest.ClusterNode, want *replication.Absence) {
				t.Helper()
				if got := n.Node.AbsenceOf(&lock.Holder); !reflect.DeepEqual(got, want) {
					t.Errorf("got %+v, want %+v", got, want)
				}
			}
			expect(nodes[0], nil)

			time.Sleep(time.Second)
			holder.crash()
			time.Sleep(5 * time.Second)
			expect(nodes[0], &replication.Absence{For: 5 * time.Second})
			expect(nodes[1], nil)
			time.Sleep(2 * time.Minute)
			expect(nodes[0], &replication.Absence{For: time.Minute, IsLeast: true})

			// For all that the next node knows, the client was connected to its predecessor until the end.
			killed := time.Now()
			nodes[0].Kill()
			hosttest.AwaitSettled(t, nodes[1], nodes[2])
			time.Sleep(2 * time.Second)
			if got := nodes[1].Node.AbsenceOf(&lock.Holder); got == nil || !got.IsLeast || got.For < 2*time.Second || got.For > time.Since(killed) {
				t.Errorf("got %+v, want at least the time since the takeover", got)
			}
			holder.connect(nodes[1].Caller())
			expect(nodes[1], nil)
		})
	}
}

func TestReplicaCountsAfterAReloadHasRenamedIt(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.StartedHost(t)
		a, b := h.ConnectAs("team-a"), h.ConnectAs("team-a")
		first, second := a.Acquire("300/*", "shared/group"), b.Acquire("300/*", "shared/group")
		h.Options.Access = twoTeams(shared(access.Acquire | access.Query))
		h.Reload()
		time.Sleep(2 * time.Minute)
		b.Expect("K+rank="+second+" 0 who shared/group", "W+rank=2 "+first+" 2 120 - shared/group")
		if lock, _, _ := h.Node.Lock("shared/group"); h.Node.AbsenceOf(&lock.Holder) != nil {
			t.Error("the node tells operators that a renamed holder is away")
		}

		a.HangUp()
		synctest.Wait()
		b.Expect("K+rank="+second+" 0 who shared/group", "W+rank=1 "+first+" 1 120 - shared/group")
	})
}

func TestAllHoldersCountOnAKeyWithOver1024(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.StartedHost(t)
		gone, here := join(t, h.Connect(), "gone"), join(t, h.Connect(), "here")
		for range 1022 {
			gone.Acquire("300/*", "group")
		}
		time.Sleep(3 * time.Second)
		gone.crash()
		here.expectRank(1, 1)

		here.Acquire("300/*", "group")
		here.expectRank(2, 1025)
	})
}

func TestReplyAboutAWaiterCountsWaitersDespiteARank(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.StartedHost(t)
		gone, a, _ := join(t, h.Connect(), "gone"), join(t, h.Connect(), "a"), join(t, h.Connect(), "b")
		h.Connect().Send("A 60 60 group")
		time.Sleep(3 * time.Second)
		gone.crash()
		a.Expect("K+rank="+a.token+" 0 who/* group", "W+rank=1 0 1 3 - group")
	})
}
