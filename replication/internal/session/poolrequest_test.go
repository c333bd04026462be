package session_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/replication/access"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
)

// twoMembers begins a request for the pool g/{0..1}.
const twoMembers = "L 1 g/0\nL 1 g/1\n"

func TestPoolCallerCountsOnceAndAFirstTryNotAtAll(t *testing.T) {
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.StartedHost(t)
		c := h.ConnectAs("")
		c.Acquire("60", "g/0")
		c.Acquire("10", "g/1")
		c.Expect(twoMembers+"A#1+queue=0 30 0 -", "E#1 A queue-full g/{0..1}")
		c.Expect(twoMembers+"A#2 30 0 -", "O#2 g/{0..1}")
		c.Send(twoMembers + "A#2 30 0 -")
		c.ExpectLines("G#2 1:")

		s := h.Node.Stats()
		if s.Granted != 3 || s.Holders != 2 || s.Waits.Sum != 10 || s.Released+s.TimedOut != 0 || s.Waiting+len(s.Refused) != 0 {
			t.Errorf("got %+v, want one more grant, after a wait of 10 s", s)
		}
	})
}

func TestPoolWaiterIsJudgedByItsMembersWhenTheRulesChange(t *testing.T) {
	t.Parallel()
	grants := []access.Grant{{Right: access.Acquire, Key: "g/0"}, {Right: access.Acquire, Key: "g/1"}}
	h := hosttest.HostWithRules(t, access.NewRules(grants, nil))
	c := h.ConnectAs("")
	c.Acquire("600", "g/0")
	c.Expect(twoMembers+"A#1+take=2 30 0 -\nP", "P")

	h.Options.Access = access.NewRules(grants, nil)
	h.Reload()
	c.Expect("P", "P")

	h.Options.Access = access.NewRules(grants[:1], nil)
	h.Reload()
	c.ExpectLines("E#1 A denied g/{0..1}")
	c.Expect("L 1 g/0\nL 0 g/1\nA#2 30 0 -", "E#2 A denied g/1")
}

func TestIdentityAtItsQuotaOfKeysMayWaitForItsOwnPool(t *testing.T) {
	t.Parallel()
	h := hosttest.HostWithRules(t, hosttest.Teams(hosttest.QuotaFor("team-a", access.Quota{MaxKeys: 2})))
	c := h.ConnectAs("team-a")
	c.Call(twoMembers + "A#1+take=2 600 0 -")
	c.Expect(twoMembers+"A#2 30 0 -\nP", "P")
	c.Expect("L 1 other\nA#3 30 0 -", "E#3 A too-many-keys other")
}

func TestPoolIsForgottenOnlyWhenItsMembersAreFree(t *testing.T) {
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.StartedHost(t)
		h.ConnectAs("").Call(twoMembers + "A#1 900 0 -")
		for _, want := range []int{1, 0} {
			time.Sleep(11 * time.Minute)
			synctest.Wait()
			if pools, _ := h.Node.Pools(nil, 10); len(pools) != want {
				t.Errorf("got %+v, want %d pools", pools, want)
			}
		}
	})
}

func TestNumberOfPoolsIsBounded(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.StartedHost(t)
		c := h.ConnectAs("")
		c.Acquire("600", "busy")
		request := func(n int, wait string) string {
			return fmt.Sprintf("L 1 busy\nL 1 %d%s\nA#%[1]d+take=2 30 %[3]s -", n, strings.Repeat("k", 1000), wait)
		}

		for n := 1; n <= 257; n++ {
			c.Send(request(n, "0"))
		}
		c.ExpectLines("E#257 A too-many-waiters ")

		for n := 1000; n < 3000; n++ {
			c.Call(request(n, "try"))
		}
		if pools, more := h.Node.Pools(nil, 1200); more || pools[255].Waiters != 1 {
			t.Errorf("got %d pools, more = %t; want those with waiters, and at most 2 MiB of others", len(pools), more)
		}
	})
}

// countingFilter includes every key, and counts them.
type countingFilter struct{ keys int }

func (f *countingFilter) Includes([]byte) bool {
	f.keys++
	return true
}

func TestListOfPoolsReadsNoPoolBeyondItsEnd(t *testing.T) {
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.StartedHost(t)
		c := h.ConnectAs("")
		for n := range 10 {
			c.Call(fmt.Sprintf("L 1 %d/a\nL 1 %[1]d/b\nA#1%[1]d 600 0 -", n))
		}

		var read countingFilter
		for range h.Node.AllPools(&read) {
			break
		}
		if read.keys != 2 {
			t.Errorf("the node looked at %d members, want the 2 of the first pool", read.keys)
		}
	})
}

func TestUnfinishedListOfAClientWithoutRightsTakesLittleMemory(t *testing.T) {
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.HostWithRules(t, access.NewRules(nil, nil))
		c := h.ConnectAs("")
		for n := range 256 {
			c.Send(fmt.Sprintf("L 1 %01000d", n))
		}
		synctest.Wait()

		if used := h.Node.Stats().Memory.Requests; used > 10<<10 {
			t.Fatalf("the list takes %d bytes, want at most 10 KiB", used)
		}
		c.Expect("A#1 30 0 -", "E#1 A denied -")
	})
}

func TestListIsNotMistakenForTheConnectionsLastOne(t *testing.T) {
	t.Parallel()
	for request, want := range map[string]string{
		twoMembers + "A#2":          "T#2 g/{0..1}",
		"L 1 g/0\nA#2":              "T#2 g/{0}",
		twoMembers + "L 1 g/2\nA#2": "G#2 2:",
		"L 1 g/0\nL 1 g/2\nA#2":     "G#2 1:",
		"L 1 g/2\nL 1 g/1\nA#2":     "G#2 0:",
		"L 1 g/0\nL 2 g/1\nA#2":     "G#2 1:",
		twoMembers + "L 1 g/0\nA#2": "E malformed",
		twoMembers + "A#2+take=3":   "E malformed",
	} {
		hosttest.BubbleRun(t, request, func(t *testing.T) {
			c := hosttest.StartedHost(t).ConnectAs("")
			c.Acquire("600", "g/0")
			c.Acquire("600/2", "g/1")
			c.Expect(twoMembers+"A#1 30 try -", "T#1 g/{0..1}")
			c.Send(request + " 30 try -")
			c.ExpectLines(want)
		})
	}
}
