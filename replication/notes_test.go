package replication_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/access"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/test/nodetest"
)

// expectNotes takes pairs of a key and the note of its newest holder.
func expectNotes(t *testing.T, n *replication.Node, pairs ...string) {
	t.Helper()
	for ; len(pairs) > 0; pairs = pairs[2:] {
		if lock, _, _ := n.Lock(pairs[0]); lock.Token == 0 || lock.Holder.Note != pairs[1] {
			t.Errorf("%s: got %+v, want a holder with the note %q", pairs[0], lock, pairs[1])
		}
	}
}

func TestNotesSurviveRenewalsAHandoffAFailoverAndACrashOfAllNodes(t *testing.T) {
	t.Parallel()
	for mode, configure := range map[string]func(*replication.Options){
		"async": func(*replication.Options) {}, "sync": func(o *replication.Options) { o.Sync = true }, "quorum": hosttest.WithQuorum,
	} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			hosttest.Bubble(t, func(t *testing.T) {
				nodes := hosttest.StartAll(t, hosttest.NewJournaledCluster(t, 3, configure))
				c := nodes[0].Caller()
				c.Greet("a-client-with-notes", 1)
				c.Send("A#1+note=demo 600 0 one", "A#2+note=read 600/* 0 doc", "A#3+note=slot 600/3 0 few", gpus+"A#4+take=2+note=fan 600 0 -")
				c.ExpectLines("A#1", "A#2", "A#3", "G#4")
				c.Acquire("600", "plain")
				const address = "https://10.0.3.17:8080"
				renew := "K " + nodetest.TokenOf(t, c.Call("A+note="+address+" 600 0 leader")) + " 600 leader"
				expectLeader := func(n *hosttest.ClusterNode) {
					t.Helper()
					c := n.Caller()
					c.Send("K 0 can facts details", renew, "K 0 who leader", "K 0 who g/1")
					c.ExpectLines("F", "K ", "W+note="+address+"+", "W+note=fan+")
				}
				expectLeader(nodes[0])
				token := c.Acquire("600", "later")
				c.Expect("A#5+note=next 600 0 later\nP", "P")

				nodes[0].Stop()
				nodes[0].Start()
				hosttest.AwaitSettled(t, nodes[0], nodes[1:]...)
				c = nodes[0].Caller()
				c.Greet("a-client-with-notes", 2)
				c.Send("A#5+note=next 600 0 later", "R "+token+" later")
				c.ExpectLines("R ", "A#5")
				all := []string{"one", "demo", "doc", "read", "few", "slot", "g/0", "fan", "g/1", "fan", "plain", "", "later", "next"}
				expectNotes(t, nodes[0].Node, all...)
				expectLeader(nodes[0])

				time.Sleep(time.Second) // With async, the standbys get the last decisions after the client.
				nodes[0].Kill()
				hosttest.AwaitSettled(t, nodes[1], nodes[2])
				expectNotes(t, nodes[1].Node, all...)
				expectLeader(nodes[1])
				nodes[0].Start()
				hosttest.AwaitSettled(t, nodes[0], nodes[1:]...)

				for _, i := range []int{2, 1, 0} {
					nodes[i].Kill()
				}
				expectNotes(t, hosttest.StartAll(t, nodes)[0].Node, all...)
				expectLeader(nodes[0])
			})
		})
	}
}

func TestWaiterForAPoolKeepsItsNoteAndSeesNoOtherWithoutTheRight(t *testing.T) {
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.HostWithRules(t, hosttest.OfficeRules())
		c := h.ConnectAs("backup")
		token := nodetest.TokenOf(t, c.Call("A+note=secret 600 0 backup/0"))
		c.Call("A+note=secret 600 0 backup/1")

		waiter := h.ConnectAs("backup")
		waiter.Call("K 0 can facts details")
		const acquire = "L 1 backup/0\nL 1 backup/1\nA#1+take=1+note=mine 600 0 -"
		why := waiter.Call(acquire + "\nQ+why backup/{0..1}")
		if !strings.HasPrefix(why, "B 1 1 ") || strings.Contains(why, "secret") {
			t.Errorf("got %q, want the place without the holder's note", why)
		}

		c.Call("R " + token + " backup/0")
		waiter.ExpectLines("O#1")
		waiter.Send(acquire)
		waiter.ExpectLines("G#1")
		expectNotes(t, h.Node, "backup/0", "mine")
	})
}

func TestNoteSurvivesARestartFromTheStateFile(t *testing.T) {
	t.Parallel()
	h := hosttest.StartedHost(t)
	h.Connect().Call("A+note=demo 600 0 k")
	h.MustStop()

	next := hosttest.NewHost(t)
	next.Storage = h.Storage
	next.Start()
	expectNotes(t, next.Node, "k", "demo")
}

func TestDetailsGoOnlyToAClientThatAsksAndMayQuery(t *testing.T) {
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.HostWithRules(t, hosttest.OfficeRules())
		token := nodetest.TokenOf(t, h.ConnectAs("backup").Call("A+note=new%20disk 600 0 backup/db"))

		janitor := h.ConnectAs("janitor")
		janitor.Expect("K 0 who backup/db", "W "+token+" 1 0 - backup/db")
		janitor.Call("K 0 can facts details")
		janitor.Expect("K 0 who backup/db", "W+note=new%20disk+left=600 "+token+" 1 0 - backup/db")

		waiter := h.ConnectAs("backup")
		waiter.Call("K 0 can facts details")
		waiter.Expect("A#1 30 0 backup/db\nK 0 who backup/db", "E K denied backup/db")
		waiter.Expect("Q+why backup/db", "B 1 1 0 backup/db, place 1 of 1: in use")
	})
}

func TestLongestNoteAndKeyLeaveRoomInTheDescriptionOfAWait(t *testing.T) {
	t.Parallel()
	c := connectNamed(hosttest.StartedHost(t), "ana", 1)
	key, note := strings.Repeat("\x01", wire.MaxKey), "+note="+strings.Repeat("%20", wire.MaxNote)
	c.Call("K 0 can facts details")
	c.Call("A" + note + " 600 0 " + key)
	got := c.Call("A#1 30 0 " + key + "\nQ#18446744073709551615+why " + key)
	if len(got) >= wire.MaxLine || !strings.Contains(got, note) {
		t.Errorf("got %d bytes, want one line with the note: %s", len(got), got)
	}
}

func TestMaxLeaseInTheDetailsIncludesTheQuota(t *testing.T) {
	t.Parallel()
	h := hosttest.HostWithRules(t, hosttest.Teams(hosttest.QuotaFor("team-a", access.Quota{MaxLease: time.Hour})))
	h.ConnectAs("team-a").Expect("K 0 can facts details", "F+max-lease=3600 "+wire.ServerAbilities)
	h.ConnectAs("team-b").Expect("K 0 can facts details", "F+max-lease=86400 "+wire.ServerAbilities)
}

func TestNotesCountInTheMemoryBudgetWhileTheyExist(t *testing.T) {
	t.Parallel()
	const count = 300
	h := hosttest.HostWithRules(t, hosttest.Teams())
	c := h.ConnectAs("team-a")
	forEachTag := func(request string) replication.MemoryUse {
		for tag := 1; tag <= count; tag++ {
			c.Send(fmt.Sprintf(request, tag), "P")
			for c.Receive() != "P" {
			}
		}
		h.Check()
		return h.Node.Parts().Ledger.MemoryUse()
	}

	long := strings.Repeat("n", wire.MaxNote)
	plain := forEachTag("A#%d 600/* 0 shared\nA#%[1]d 600 0 queue")
	forEachTag("C %d shared")
	noted := forEachTag("A#%d+note=" + long + " 600/* 0 shared\nA#%[1]d+note=" + long + " 600 0 queue")
	const want = count * wire.MaxNote
	if noted.Locks-plain.Locks < want || noted.Waiters-plain.Waiters < want {
		t.Errorf("got %+v with notes and %+v without, want %d bytes more for both locks and waiters", noted, plain, want)
	}

	forEachTag("A#%d+note=other 600/* 0 shared")
	expectNotes(t, h.Node, "shared", long, "queue", "")
	if after := forEachTag("C %d shared\nC %[1]d queue"); after.Locks > noted.Locks-want || after.Waiters > noted.Waiters-want {
		t.Errorf("got %+v after all have ended, want the notes gone from %+v", after, noted)
	}
}
