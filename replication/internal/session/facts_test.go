package session_test

import (
	"testing"

	"github.com/caddylock/caddylock/replication/access"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
)

func TestServerNamesItsAbilitiesWithoutAnyRight(t *testing.T) {
	t.Parallel()
	h := hosttest.HostWithRules(t, twoTeams())
	h.ConnectAs("janitor").Expect("K#1 0 can facts wings", "F#1 facts final extend outcome queue offer pools raise why note monitor rank")
}

func TestRepliesDoNotRepeatFacts(t *testing.T) {
	t.Parallel()
	c := hosttest.StartedHost(t).Connect()
	for _, facts := range []string{"+outcome=ok", "+final", "+colour=red+outcome=3"} {
		for _, tag := range []string{"", "#7"} {
			token := c.Acquire("600", "a+b")
			c.Expect("A"+tag+facts+" 600 try a+b", "T"+tag+" a+b")
			c.Expect("K"+tag+facts+" "+token+" 600 a+b", "K"+tag+" "+token+" a+b")
			c.Expect("R"+tag+facts+" "+token+" a+b", "R"+tag+" "+token+" a+b")
			c.Expect("R"+tag+facts+" "+token+" a+b", "E"+tag+" R not-held a+b")
			c.Expect("Q"+tag+facts+" a+b", "Q"+tag+" 0 0 0 a+b")
			c.Expect("P"+tag+facts, "P"+tag)
		}
	}
}

func TestOnlyTheFactMakesALeaseFinal(t *testing.T) {
	t.Parallel()
	h := hosttest.StartedHost(t)
	c := h.Connect()
	for head, want := range map[string]bool{"K+final": true, "K#10000000000000000001": false, "K+colour=red": false} {
		key := "key of " + head
		c.Call(head + " " + c.Acquire("3600", key) + " 600 " + key)
		if lock, _, _ := h.Node.Lock(key); lock.Final != want || lock.Left.Seconds() > 600 {
			t.Errorf("%s: got %+v, want a renewed lease with Final = %t", head, lock, want)
		}
	}
}

func TestRaisedLimitAdmitsWaitersAndIsNeverLowered(t *testing.T) {
	t.Parallel()
	h := hosttest.StartedHost(t)
	c, waiter := h.Connect(), h.Connect()
	token := c.Acquire("600", "k")
	waiter.Send("A 600/9 0 k")
	waiter.Expect("P", "P")

	c.Expect("K+raise=2 "+token+" 600 k", "K "+token+" k")
	waiter.ReceiveGrant("k")
	c.Expect("A 600/9 try k", "T k")
	h.Check()

	for _, limit := range []string{"*", "2", "1"} {
		c.Expect("K+raise="+limit+" "+token+" 600 k", "K "+token+" k")
	}
	c.Acquire("600/9", "k")
	h.Check()

	for _, limit := range []string{"", "0", "x", "1000001", "2+extend"} {
		c.Expect("K+raise="+limit+" "+token+" 600 k", "E K bad-limit k")
	}
	c.Expect("K+raise=2 1 600 k", "E K taken k")
	c.Expect("K+raise=2 1 600 free", "E K not-held free")
	c.Expect("R "+token+" k", "R "+token+" k")
}

func TestExtendNeverShortensALease(t *testing.T) {
	t.Parallel()
	h := hosttest.StartedHost(t)
	c := h.Connect()
	for lease, want := range map[string]float64{"3600": 3600, "100": 600} {
		key := "key of " + lease
		c.Call("K+extend " + c.Acquire(lease, key) + " 600 " + key)
		if lock, _, _ := h.Node.Lock(key); lock.Left.Seconds() < want-60 || lock.Left.Seconds() > want {
			t.Errorf("lease of %s s: got %s left, want %v s", lease, lock.Left, want)
		}
	}
}

func TestOnlyItsHolderRaisesALimitAndOnlyWithinTheRules(t *testing.T) {
	t.Parallel()
	h := hosttest.HostWithRules(t, sharedKeysPolicy(access.FixedLimit{Holders: 5, Key: "pool"}).Rules())
	holder := h.ConnectAs("video")
	holder.Expect("K+raise=6 "+holder.Acquire("600/5", "pool")+" 600 pool", "E K bad-limit pool")

	token := holder.Acquire("600", "k")
	for _, stranger := range []string{"search", "reader", "janitor"} {
		h.ConnectAs(stranger).Expect("K+raise=* "+token+" 600 k", "E K denied k")
	}
	holder.Expect("A 600/* try k", "T k")
}
