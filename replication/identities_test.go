package replication

import (
	"crypto/sha256"
	"fmt"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/replication/access"
)

// teams returns rules that let team-a, team-b and anonymous clients acquire every key.
func teams(quotas ...access.PatternQuota) *access.Rules {
	policy := access.Policy{Grants: []access.Grant{{Right: access.Acquire | access.Query, Prefix: true}}, Quotas: quotas}
	for _, name := range []string{"team-a", "team-b"} {
		policy.Clients = append(policy.Clients, access.Client{Name: name, Tokens: [][sha256.Size]byte{hashOf("the-access-token-of-" + name)}})
	}
	return policy.Rules()
}

func quotaFor(identity string, q access.Quota) access.PatternQuota {
	return access.PatternQuota{Pattern: access.Pattern{Name: identity}, Quota: q}
}

// member connects a client of a team.
func (h *host) member(team, id string) *caller {
	p := h.connect()
	if got := p.call(fmt.Sprintf("H %.16s 1 the-access-token-of-%s", id+"................", team)); !strings.HasPrefix(got, "H ") {
		h.tb.Errorf("the hello is answered by %q", got)
	}
	return p
}

func (h *host) usage(identity string) Usage {
	for _, u := range h.node.Usages() {
		if u.Identity == identity {
			return u
		}
	}
	return Usage{Identity: identity}
}

func TestFairShareLeavesKeysForOthers(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	h.options.MaxKeys, h.options.Access = 80, teams()
	h.start()
	greedy := h.member("team-a", "anna")
	granted, refusal := greedy.fill("k/%d", 100)
	if granted != 70 || !strings.HasPrefix(refusal, "E A too-many-keys ") {
		t.Errorf("got %d of 80 keys, then %q; want 70, then too-many-keys", granted, refusal)
	}
	greedy.hangUp()
	if u := h.usage("team-a").Keys; u != (Allowance{Used: 70, Limit: 70, Bound: BoundShare, Refused: 1}) || !u.Near() {
		t.Errorf("got key usage %+v, want the fair share of 70 used up", u)
	}
	if granted, _ := h.member("team-b", "bert").fill("l/%d", 100); granted != 9 {
		t.Errorf("team-b got %d of the remaining 10 keys, want 9", granted)
	}
	if granted, _ := h.connect().fill("m/%d", 100); granted != 1 {
		t.Errorf("anonymous clients got %d keys, want 1", granted)
	}
	h.check()
}

func TestNoFairShareWithoutRules(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	h.options.MaxKeys = 80
	h.start()
	if granted, _ := h.connect().fill("k/%d", 100); granted != 80 {
		t.Errorf("got %d keys, want all 80", granted)
	}
	if usages := h.node.Usages(); usages != nil {
		t.Errorf("got usages %+v, want none", usages)
	}
	h.check()
}

func TestFairShareLeavesMemoryForOthers(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	h.options.Memory, h.options.Access = smallMemory, teams()
	h.start()
	greedy := h.member("team-a", "anna")
	granted, refusal := greedy.fill("%01024d", 100_000)
	if granted < 1500 || !strings.HasPrefix(refusal, "E A too-many-keys ") {
		t.Errorf("got %d keys, then %.40q; want at least 1500, then too-many-keys", granted, refusal)
	}
	if u := h.usage("team-a").Keys; !u.Near() || u.Bound != BoundShare {
		t.Errorf("got key usage %+v, want the fair share used up", u)
	}
	if use := h.node.Memory(); use.Taken > use.Limit*15/16 {
		t.Errorf("got memory %+v, want a sixteenth left", use)
	}
	if granted, refusal := h.member("team-b", "bert").fill("%0900d", 100); granted < 100 {
		t.Errorf("team-b got %d keys, then %.40q; want 100", granted, refusal)
	}
	h.check()
}

func TestGrantNeverExceedsKeyQuota(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	h.options.Access = teams(quotaFor("team-a", access.Quota{MaxKeys: 2}))
	h.start()
	a, other, b := h.member("team-a", "anna"), h.member("team-a", "anton"), h.member("team-b", "bert")
	x, y := b.acquire("30", "x"), b.acquire("30", "y")
	token := tokenOf(t, a.call("A#1 30 try 1"))
	// Both acquires are first in their queues. The first grant exhausts the quota of team-a.
	other.send("A#1 30 0 x", "A#2 30 0 y")
	next := h.member("team-b", "bella")
	eventually(t, "team-a has two waiters", func() bool { return h.usage("team-a").Waiters.Used == 2 })
	next.send("A#7 30 0 y")
	eventually(t, "team-b has a waiter", func() bool { return h.usage("team-b").Waiters.Used == 1 })
	b.expect("R "+x+" x", "R "+x+" x")
	tokenOf(t, other.receive())
	b.expect("R "+y+" y", "R "+y+" y")
	if got := other.receive(); got != "E#2 A too-many-keys y" {
		t.Errorf("got %q, want too-many-keys", got)
	}
	tokenOf(t, next.receive())
	a.expect("A#3 30 try z", "E#3 A too-many-keys z")
	// At its quota, a client can still resend an acquire and renew.
	a.expect("A#1 30 try 1", "A#1 "+token+" 1")
	a.expect("K "+token+" 60 1", "K "+token+" 1")
	if u := h.usage("team-a").Keys; u != (Allowance{Used: 2, Limit: 2, Bound: BoundQuota, Refused: 2}) {
		t.Errorf("got key usage %+v, want 2 of 2 used and 2 rejected", u)
	}
	for _, key := range []string{"y", "z"} {
		if !slices.ContainsFunc(h.node.Denials(), func(d Denial) bool {
			return d.Reason == DeniedQuota && d.Identity == "team-a" && d.Key == key
		}) {
			t.Errorf("no denial of %s in %+v", key, h.node.Denials())
		}
	}
	h.check()
}

func TestReducedQuotaKeepsHeldLocks(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	h.options.Access = teams()
	h.start()
	a := h.member("team-a", "anna")
	tokens := []string{a.acquire("30", "1"), a.acquire("30", "2"), a.acquire("30", "3")}
	h.options.Access = teams(quotaFor("team-a", access.Quota{MaxKeys: 2, MaxLease: 20 * time.Second}))
	h.node.Reconfigure(h.env())
	if u := h.usage("team-a"); u.Keys.Used != 3 || u.Keys.Limit != 2 || u.MaxLease != 20*time.Second {
		t.Errorf("got usage %+v, want 3 of 2 keys and a lease limit of 20s", u)
	}
	a.expect("K "+tokens[0]+" 21 1", "E K bad-lease 1")
	a.expect("K "+tokens[0]+" 20 1", "K "+tokens[0]+" 1")
	a.expect("A 21 try 4", "E A bad-lease 4")
	a.expect("R "+tokens[0]+" 1", "R "+tokens[0]+" 1")
	a.expect("A 20 try 4", "E A too-many-keys 4")
	a.expect("R "+tokens[1]+" 2", "R "+tokens[1]+" 2")
	a.acquire("20", "4")
	h.check()
}

func TestNewQuotaCountsExistingLocks(t *testing.T) {
	t.Parallel()
	h := startedHost(t)
	p, waiter := h.connect(), h.connect()
	p.acquire("30", "1")
	p.acquire("30", strings.Repeat("long", 20))
	waiter.send("A 30 0 1")
	eventually(t, "an acquire waits", func() bool { return h.node.Stats().Waiting == 1 })
	h.options.Access = teams(quotaFor("", access.Quota{MaxKeys: 2}))
	h.node.Reconfigure(h.env())
	if u := h.usage(""); u.Keys.Used != 2 || u.Waiters.Used != 1 {
		t.Errorf("got anonymous usage %+v, want 2 keys and 1 waiter", u)
	}
	p.expect("A 30 try 2", "E A too-many-keys 2")
	h.check()
	h.options.Access = nil
	h.node.Reconfigure(h.env())
	p.acquire("30", "2")
	h.check()
}

func TestWaitersAreLimitedPerIdentityAndInTotal(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	h.options.MaxWaiters, h.options.Access = 16, teams(quotaFor("team-b", access.Quota{MaxWaiters: 1}))
	h.start()
	h.connect().acquire("30", "k")
	a, b := h.member("team-a", "anna"), h.member("team-b", "bert")
	for i := range 14 {
		a.send(fmt.Sprintf("A#%d 30 0 k", i+1))
	}
	a.expect("A#15 30 0 k", "E#15 A too-many-waiters k")
	b.send("A#1 30 0 k")
	b.expect("A#2 30 0 k", "E#2 A too-many-waiters k")
	if a, b := h.usage("team-a").Waiters, h.usage("team-b").Waiters; a.Used != 14 || a.Refused != 1 || b.Used != 1 || b.Bound != BoundQuota {
		t.Errorf("got waiter usage %+v and %+v, want 14 and 1 used", a, b)
	}
	h.options.Access = nil
	h.node.Reconfigure(h.env())
	a.send("A#15 30 0 k") // There is no fair share without rules.
	eventually(t, "the waiter limit is reached", func() bool { return h.node.Stats().Waiting == 16 })
	b.expect("A#3 30 0 k", "E#3 A too-many-waiters k")
	h.check()
}

// A long-running node may see many identities.
func TestUnusedAccountIsFreed(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	h.options.Access = teams()
	h.start()
	a := h.member("team-a", "anna")
	token := a.acquire("30", "k")
	h.options.Access = access.NewRules([]access.Grant{{Right: access.Acquire, Prefix: true}}, nil)
	h.node.Reconfigure(h.env())
	a.hangUp()
	counted := func() bool {
		runtime.GC()
		h.node.identities.sweep()
		h.node.identities.mu.Lock()
		defer h.node.identities.mu.Unlock()
		_, there := h.node.identities.byIdentity["team-a"]
		return there
	}
	eventually(t, "the connection is closed", func() bool { return h.node.conns.count() == 0 })
	if !counted() || h.usage("team-a").Keys.Used != 1 {
		t.Errorf("got usages %+v, want 1 key for team-a", h.node.Usages())
	}
	number, _ := strconv.ParseUint(token, 10, 64)
	if _, err := h.node.ForceRelease("k", number); err != nil {
		t.Fatal(err)
	}
	other := h.connect()
	eventually(t, "the account is freed", func() bool {
		other.call("A 30 try k") // The table's last effects refer to their owners.
		return !counted()
	})
	h.check()
}
