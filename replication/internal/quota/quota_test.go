package quota_test

import (
	"fmt"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
	"weak"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/access"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/replication/internal/quota"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/poll"
)

func TestFairShareLeavesKeysForOthers(t *testing.T) {
	t.Parallel()
	h := hosttest.NewHost(t)
	h.Options.MaxKeys, h.Options.Access = 80, hosttest.Teams()
	h.Start()
	greedy := h.ConnectAs("team-a")
	granted, refusal := fill(greedy, "k/%d", 100)
	if granted != 70 || !strings.HasPrefix(refusal, "E A too-many-keys ") {
		t.Errorf("got %d of 80 keys, then %q; want 70, then too-many-keys", granted, refusal)
	}
	greedy.HangUp()
	if u := h.Usage("team-a").Keys; u != (replication.Allowance{Used: 70, Limit: 70, Bound: replication.BoundShare, Refused: 1}) || !u.Near() {
		t.Errorf("got key usage %+v, want the fair share of 70 used up", u)
	}
	if granted, _ := fill(h.ConnectAs("team-b"), "l/%d", 100); granted != 9 {
		t.Errorf("team-b got %d of the remaining 10 keys, want 9", granted)
	}
	if granted, _ := fill(h.Connect(), "m/%d", 100); granted != 1 {
		t.Errorf("anonymous clients got %d keys, want 1", granted)
	}
	h.Check()
}

func TestNoFairShareWithoutRules(t *testing.T) {
	t.Parallel()
	h := hosttest.NewHost(t)
	h.Options.MaxKeys = 80
	h.Start()
	if granted, _ := fill(h.Connect(), "k/%d", 100); granted != 80 {
		t.Errorf("got %d keys, want all 80", granted)
	}
	if usages := h.Node.Usages(); usages != nil {
		t.Errorf("got usages %+v, want none", usages)
	}
	h.Check()
}

func TestFairShareLeavesMemoryForOthers(t *testing.T) {
	t.Parallel()
	h := hosttest.NewHost(t)
	h.Options.Memory, h.Options.Access = smallMemory, hosttest.Teams()
	h.Start()
	greedy := h.ConnectAs("team-a")
	granted, refusal := fill(greedy, "%01024d", 100_000)
	if granted < 1500 || !strings.HasPrefix(refusal, "E A too-many-keys ") {
		t.Errorf("got %d keys, then %.40q; want at least 1500, then too-many-keys", granted, refusal)
	}
	if u := h.Usage("team-a").Keys; !u.Near() || u.Bound != replication.BoundShare {
		t.Errorf("got key usage %+v, want the fair share used up", u)
	}
	if use := h.Node.Memory(); use.Taken > use.Limit*15/16 {
		t.Errorf("got memory %+v, want a sixteenth left", use)
	}
	if granted, refusal := fill(h.ConnectAs("team-b"), "%0900d", 100); granted < 100 {
		t.Errorf("team-b got %d keys, then %.40q; want 100", granted, refusal)
	}
	h.Check()
}

func TestGrantNeverExceedsKeyQuota(t *testing.T) {
	t.Parallel()
	h := hosttest.NewHost(t)
	h.Options.Access = hosttest.Teams(hosttest.QuotaFor("team-a", access.Quota{MaxKeys: 2}))
	h.Start()
	a, other, b := h.ConnectAs("team-a"), h.ConnectAs("team-a"), h.ConnectAs("team-b")
	x, y := b.Acquire("30", "x"), b.Acquire("30", "y")
	token := nodetest.TokenOf(t, a.Call("A#1 30 try 1"))
	// Both acquires are first in their queues. The first grant exhausts the quota of team-a.
	other.Send("A#1 30 0 x", "A#2 30 0 y")
	next := h.ConnectAs("team-b")
	poll.Until(t, "team-a has two waiters", func() bool { return h.Usage("team-a").Waiters.Used == 2 })
	next.Send("A#7 30 0 y")
	poll.Until(t, "team-b has a waiter", func() bool { return h.Usage("team-b").Waiters.Used == 1 })
	b.Expect("R "+x+" x", "R "+x+" x")
	nodetest.TokenOf(t, other.Receive())
	b.Expect("R "+y+" y", "R "+y+" y")
	if got := other.Receive(); got != "E#2 A too-many-keys y" {
		t.Errorf("got %q, want too-many-keys", got)
	}
	nodetest.TokenOf(t, next.Receive())
	a.Expect("A#3 30 try z", "E#3 A too-many-keys z")
	// At its quota, a client can still resend an acquire and renew.
	a.Expect("A#1 30 try 1", "A#1 "+token+" 1")
	a.Expect("K "+token+" 60 1", "K "+token+" 1")
	if u := h.Usage("team-a").Keys; u != (replication.Allowance{Used: 2, Limit: 2, Bound: replication.BoundQuota, Refused: 2}) {
		t.Errorf("got key usage %+v, want 2 of 2 used and 2 rejected", u)
	}
	for _, key := range []string{"y", "z"} {
		if !slices.ContainsFunc(h.Node.Denials(), func(d replication.Denial) bool {
			return d.Reason == replication.DeniedQuota && d.Identity == "team-a" && d.Key == key
		}) {
			t.Errorf("no denial of %s in %+v", key, h.Node.Denials())
		}
	}
	h.Check()
}

func TestReducedQuotaKeepsHeldLocks(t *testing.T) {
	t.Parallel()
	h := hosttest.NewHost(t)
	h.Options.Access = hosttest.Teams()
	h.Start()
	a := h.ConnectAs("team-a")
	tokens := []string{a.Acquire("30", "1"), a.Acquire("30", "2"), a.Acquire("30", "3")}
	h.Options.Access = hosttest.Teams(hosttest.QuotaFor("team-a", access.Quota{MaxKeys: 2, MaxLease: 20 * time.Second}))
	h.Reload()
	if u := h.Usage("team-a"); u.Keys.Used != 3 || u.Keys.Limit != 2 || u.MaxLease != 20*time.Second {
		t.Errorf("got usage %+v, want 3 of 2 keys and a lease limit of 20s", u)
	}
	a.Expect("K "+tokens[0]+" 21 1", "E K bad-lease 1")
	a.Expect("K "+tokens[0]+" 20 1", "K "+tokens[0]+" 1")
	a.Expect("A 21 try 4", "E A bad-lease 4")
	a.Expect("R "+tokens[0]+" 1", "R "+tokens[0]+" 1")
	a.Expect("A 20 try 4", "E A too-many-keys 4")
	a.Expect("R "+tokens[1]+" 2", "R "+tokens[1]+" 2")
	a.Acquire("20", "4")
	h.Check()
}

func TestNewQuotaCountsExistingLocks(t *testing.T) {
	t.Parallel()
	h := hosttest.StartedHost(t)
	c, waiter := h.Connect(), h.Connect()
	c.Acquire("30", "1")
	c.Acquire("30", strings.Repeat("long", 20))
	waiter.Send("A 30 0 1")
	poll.Until(t, "an acquire waits", func() bool { return h.Node.Stats().Waiting == 1 })
	h.Options.Access = hosttest.Teams(hosttest.QuotaFor("", access.Quota{MaxKeys: 2}))
	h.Reload()
	if u := h.Usage(""); u.Keys.Used != 2 || u.Waiters.Used != 1 {
		t.Errorf("got anonymous usage %+v, want 2 keys and 1 waiter", u)
	}
	c.Expect("A 30 try 2", "E A too-many-keys 2")
	h.Check()
	h.Options.Access = nil
	h.Reload()
	c.Acquire("30", "2")
	h.Check()
}

func TestWaitersAreLimitedPerIdentityAndInTotal(t *testing.T) {
	t.Parallel()
	h := hosttest.NewHost(t)
	h.Options.MaxWaiters, h.Options.Access = 16, hosttest.Teams(hosttest.QuotaFor("team-b", access.Quota{MaxWaiters: 1}))
	h.Start()
	h.Connect().Acquire("30", "k")
	a, b := h.ConnectAs("team-a"), h.ConnectAs("team-b")
	for i := range 14 {
		a.Send(fmt.Sprintf("A#%d 30 0 k", i+1))
	}
	a.Expect("A#15 30 0 k", "E#15 A too-many-waiters k")
	b.Send("A#1 30 0 k")
	b.Expect("A#2 30 0 k", "E#2 A too-many-waiters k")
	if a, b := h.Usage("team-a").Waiters, h.Usage("team-b").Waiters; a.Used != 14 || a.Refused != 1 || b.Used != 1 || b.Bound != replication.BoundQuota {
		t.Errorf("got waiter usage %+v and %+v, want 14 and 1 used", a, b)
	}
	h.Options.Access = nil
	h.Reload()
	a.Send("A#15 30 0 k") // There is no fair share without rules.
	poll.Until(t, "the waiter limit is reached", func() bool { return h.Node.Stats().Waiting == 16 })
	b.Expect("A#3 30 0 k", "E#3 A too-many-waiters k")
	h.Check()
}

// A long-running node may see many identities.
func TestUnusedAccountIsFreed(t *testing.T) {
	t.Parallel()
	h := hosttest.NewHost(t)
	h.Options.Access = hosttest.Teams()
	h.Start()
	a := h.ConnectAs("team-a")
	token := a.Acquire("30", "k")
	h.Options.Access = access.NewRules([]access.Grant{{Right: access.Acquire, Prefix: true}}, nil)
	h.Reload()
	a.HangUp()
	account := weak.Make(h.Node.Parts().Ledger.Of("team-a").(*quota.Account))
	counted := func() bool {
		runtime.GC()
		return account.Value() != nil
	}
	poll.Until(t, "the connection is closed", func() bool { return h.Node.Stats().Connections == 0 })
	if !counted() || h.Usage("team-a").Keys.Used != 1 {
		t.Errorf("got usages %+v, want 1 key for team-a", h.Node.Usages())
	}
	number, _ := strconv.ParseUint(token, 10, 64)
	if _, err := h.Node.ForceRelease("k", number); err != nil {
		t.Fatal(err)
	}
	other := h.Connect()
	poll.Until(t, "the account is freed", func() bool {
		other.Call("A 30 try k") // The table's last effects refer to their owners.
		return !counted()
	})
	h.Check()
}

func TestQuotaUsageSurvivesFailover(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		limited := hosttest.Team("team-a")
		limited.Quota.MaxKeys = 3
		rules := access.NewRules([]access.Grant{{Right: access.Acquire, Prefix: true}}, []access.Client{limited})
		nodes := hosttest.NewCluster(t, 2, func(o *replication.Options) { o.Access = rules })
		active, standby := nodes[0], nodes[1]
		active.Start()
		standby.Start()
		hosttest.AwaitSettled(t, active, standby)
		c := hosttest.NewLockClient(t, nodes, client.WithAccessToken(hosttest.AccessToken("team-a")))
		locks := make([]*client.Lock, 3)
		for i := range locks {
			var err error
			if locks[i], err = c.Acquire(t.Context(), fmt.Sprint("k", i), client.WithLease(time.Hour)); err != nil {
				t.Fatal(err)
			}
		}
		keysOf := func(n *hosttest.ClusterNode) int {
			for _, u := range n.Node.Usages() {
				if u.Identity == "team-a" {
					return u.Keys.Used
				}
			}
			return 0
		}
		poll.Until(t, "the standby counts the keys", func() bool { return keysOf(standby) == 3 })
		active.Kill()
		poll.Until(t, "the standby serves", standby.Node.Serving)
		if _, err := c.TryAcquire(t.Context(), "one more"); err == nil {
			t.Error("the client exceeded its quota after the failover")
		}
		if err := locks[0].Release(t.Context()); err != nil {
			t.Error(err)
		}
		if _, err := c.TryAcquire(t.Context(), "one more"); err != nil {
			t.Errorf("acquire after a release: %v", err)
		}
		if err := standby.Node.Check(); err != nil {
			t.Error(err)
		}
	})
}
