package session_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/access"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/poll"
)

func onAllKeys(right access.Right) access.Grant { return access.Grant{Right: right, Prefix: true} }

// sharedKeysPolicy has two teams that may acquire every key, a reader and a janitor.
func sharedKeysPolicy(limits ...access.FixedLimit) *access.Policy {
	return &access.Policy{
		Grants: []access.Grant{onAllKeys(access.Query)},
		Limits: limits,
		Clients: []access.Client{
			hosttest.Team("video", onAllKeys(access.Acquire)), hosttest.Team("search", onAllKeys(access.Acquire)),
			hosttest.Team("reader", onAllKeys(access.AcquireShared)), hosttest.Team("janitor", onAllKeys(access.Release)),
		},
	}
}

// enqueue sends an acquire, and fails if it is answered at once.
func enqueue(c *nodetest.Caller, line string) {
	c.Send(line)
	c.Expect("P", "P")
}

func expectNext(t *testing.T, c *nodetest.Caller, want string) {
	t.Helper()
	if got := c.Receive(); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func expectDenial(t *testing.T, h *hosttest.Host, identity, reason, limit string) {
	t.Helper()
	if !slices.ContainsFunc(h.Node.Denials(), func(d replication.Denial) bool {
		return d.Identity == identity && string(d.Reason) == reason && d.Limit == limit
	}) {
		t.Errorf("no denial of %s for %s %s in %+v", identity, reason, limit, h.Node.Denials())
	}
}

func TestTrailAndEventsNameWhoChangesAnothersLock(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name string
		// steps are requests without their key. T stands for the token.
		steps []string
		want  string
	}{
		{"shortened", []string{"janitor K T 0.001"}, "renewed janitor, expired janitor"},
		{"with a planned expiry", []string{"janitor K+final T 1"}, "renewed janitor, expired janitor"},
		{"after the holder was done", []string{"video K+final T 20", "janitor K T 1"}, "renewed janitor, expired janitor"},
		{"extended", []string{"janitor K T 60"}, "renewed janitor, expired"},
		{"partly restored", []string{"janitor K T 1", "janitor K T 2"}, "renewed janitor, renewed janitor, expired janitor"},
		{"restored", []string{"janitor K T 1", "janitor K T 30"}, "renewed janitor, renewed janitor, expired"},
		{"renewed by its holder", []string{"janitor K T 5", "video K T 1"}, "renewed janitor, expired"},
		{"resent by its holder", []string{"janitor K T 5", "video A#1 30LIMIT try"}, "renewed janitor, expired"},
		{"released by its holder", []string{"janitor K T 5", "video R T"}, "renewed janitor, released"},
		{"released", []string{"janitor R T"}, "released janitor"},
		{"planned by its holder", []string{"video K+final T 1"}, "released"},
	} {
		for _, limit := range []string{"", "/5"} {
			hosttest.BubbleRun(t, c.name+limit, func(t *testing.T) {
				core, trail := observer.New(zap.InfoLevel)
				h := hosttest.NewHost(t)
				h.Options.Access, h.Audit = sharedKeysPolicy().Rules(), zap.New(core)
				h.Start()
				callers := map[string]*nodetest.Caller{"video": h.ConnectAs("video"), "janitor": h.ConnectAs("janitor")}
				token := nodetest.TokenOf(t, callers["video"].Call("A#1 30"+limit+" try k"))
				watcher := h.Node.Watch(replication.Watch{Buffer: 1, Wants: func(e *replication.Event) bool { return e.Key == "k" }})
				for _, step := range c.steps {
					who, line, _ := strings.Cut(strings.NewReplacer(" T", " "+token, "LIMIT", limit).Replace(step), " ")
					callers[who].Call(line + " k")
				}
				end := <-watcher.C
				h.MustStop()
				var lines []string
				for _, line := range trail.FilterField(zap.String("key", "k")).FilterField(zap.String("identity", "video")).All()[1:] {
					by, _ := line.ContextMap()["by_identity"].(string)
					lines = append(lines, strings.TrimSpace(line.Message+" "+by))
				}
				if got := strings.Join(lines, ", "); got != c.want {
					t.Fatalf("the trail has %q, want %q", got, c.want)
				}
				if got, want := endText(&end), lines[len(lines)-1]; got != want {
					t.Errorf("the event is %q, want %q", got, want)
				}
			})
		}
	}
}

func endText(e *replication.Event) string {
	if e.By == nil {
		return string(e.Kind)
	}
	return string(e.Kind) + " " + e.By.Identity
}

func TestLogNamesWhoShortenedALeaseWithWaiters(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.HostWithRules(t, sharedKeysPolicy().Rules())
		token, waiter := h.ConnectAs("video").Acquire("30", "k"), h.ConnectAs("search")
		enqueue(waiter, "A 30 0 k")
		h.ConnectAs("janitor").Call("K " + token + " 0.001 k")
		nodetest.TokenOf(t, waiter.Receive())
		poll.Until(t, "the log names the janitor", func() bool {
			return h.Logs.FilterField(zap.String("event", "lease-expired")).FilterField(zap.String("by_identity", "janitor")).Len() == 1
		})
	})
}

func TestExpiryAtTheNextActiveNodeNamesWhoShortenedTheLease(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{"async", "sync", "quorum"} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			hosttest.Bubble(t, func(t *testing.T) {
				nodes := hosttest.StartAll(t, hosttest.NewJournaledCluster(t, 3, func(o *replication.Options) {
					o.Access, o.Sync, o.Quorum = sharedKeysPolicy().Rules(), mode == "sync", mode == "quorum"
				}))
				var watchers []*replication.Watcher
				for _, n := range nodes {
					watchers = append(watchers, n.Node.Watch(replication.Watch{Buffer: 1, Notable: true, Wants: func(e *replication.Event) bool { return e.Key == "k" }}))
				}
				a, janitor := nodes[0].Caller(), nodes[0].Caller()
				a.Call("H anna............ 1 " + hosttest.AccessToken("video"))
				janitor.Call("H bert............ 1 " + hosttest.AccessToken("janitor"))
				janitor.Call("K " + a.Acquire("600", "k") + " 1 k")
				nodes[0].Stop()
				var end replication.Event
				poll.Until(t, "the lease expires", func() bool {
					i := slices.IndexFunc(watchers, func(w *replication.Watcher) bool { return len(w.C) > 0 })
					if i >= 0 {
						end = <-watchers[i].C
					}
					return i >= 0
				})
				if endText(&end) != "expired janitor" || end.By.Client != "bert............" || end.By.Addr != janitor.Conn.LocalAddr().String() {
					t.Errorf("got %s by %+v, want an expiry by the janitor", end.Kind, end.By)
				}
			})
		})
	}
}

func TestIdentityGetsOnlyAShareOfAKeysQueue(t *testing.T) {
	t.Parallel()
	for places, share := range map[int]int{1: 1, 2: 1, 5: 4, 8: 7, 80: 70} {
		hosttest.BubbleRun(t, fmt.Sprint(places), func(t *testing.T) {
			h := hosttest.NewHost(t)
			h.Options.Access, h.Options.MaxWaitersPerKey = sharedKeysPolicy().Rules(), places
			h.Start()
			a, b := h.ConnectAs("video"), h.ConnectAs("search")
			b.Acquire("30", "k")
			for i := range share {
				enqueue(a, fmt.Sprintf("A#%d 30 0 k", i+1))
			}
			a.Expect("A#100 30 0 k", "E#100 A too-many-waiters k")
			enqueue(a, "A#1 30 0 k") // A resent acquire has its place.
			a.Expect("C 1 k", "C 1 k")
			enqueue(a, "A#101 30 0 k")
			if places > 1 {
				enqueue(b, "A 30 0 k")
				expectDenial(t, h, "video", "quota", "max_waiters_per_key")
			}
			h.Check()
		})
	}
}

func TestReaderTakesOnlySharedLocks(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.NewHost(t)
		h.Start()
		old := h.Connect().Acquire("30", "anonymous")
		h.Options.Access = sharedKeysPolicy(access.FixedLimit{Holders: 5, Key: "pool"}).Rules()
		h.Reload()
		reader := h.ConnectAs("reader")
		for _, lease := range []string{"30", "30/1", "30/2"} {
			reader.Expect("A "+lease+" try doc", "E A denied doc")
		}
		for key, lease := range map[string]string{"doc": "30/*", "pool": "30/5"} {
			token := reader.Acquire(lease, key)
			reader.Expect("K "+token+" 5 "+key, "K "+token+" "+key)
			reader.Expect("R "+token+" "+key, "R "+token+" "+key)
		}
		others := h.ConnectAs("video").Acquire("30/*", "doc")
		reader.Expect("R "+others+" doc", "E R denied doc")
		reader.Expect("R "+old+" anonymous", "E R denied anonymous")
		reader.Expect("K "+old+" 1 anonymous", "E K denied anonymous")
	})
}

func TestWriterThatBecomesAReaderLosesItsExclusiveWaiters(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.HostWithRules(t, sharedKeysPolicy().Rules())
		a, b := h.ConnectAs("video"), h.ConnectAs("search")
		own := a.Acquire("30", "own")
		b.Acquire("30/*", "doc")
		enqueue(a, "A#1 30 0 doc")
		enqueue(a, "A#2 30/* 0 doc")
		policy := sharedKeysPolicy()
		policy.Clients[0].Grants[0].Right = access.AcquireShared
		h.Options.Access = policy.Rules()
		h.Reload()
		expectNext(t, a, "E#1 A denied doc")
		nodetest.TokenOf(t, a.Receive())
		a.Expect("K "+own+" 30 own", "E K denied own")
		a.Expect("R "+own+" own", "R "+own+" own")
	})
}

func TestRuleFixesTheLimitOfAKey(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		policy := sharedKeysPolicy(access.FixedLimit{Holders: 5, Key: "pool"})
		policy.Clients[0].Limits = []access.FixedLimit{{Holders: 1, Key: "pool"}}
		h := hosttest.HostWithRules(t, policy.Rules())
		a, b := h.ConnectAs("video"), h.ConnectAs("search")
		a.Call("R " + a.Acquire("30", "pool") + " pool")
		for _, lease := range []string{"30", "30/3", "30/6", "30/*"} {
			b.Expect("A "+lease+" 0 pool", "E A bad-limit pool")
		}
		expectDenial(t, h, "search", "wrong-limit", "")
		if got := h.Node.Denials()[0].Rule; got != "limit 5 pool" {
			t.Errorf("the denial names the rule %q", got)
		}
		for range 5 {
			a.Acquire("30/5", "pool")
		}
		b.Expect("A 30/5 try pool", "T pool")
	})
}

func TestNewLimitEndsWaitersAndSparesHolders(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.HostWithRules(t, sharedKeysPolicy().Rules())
		a, b, away := h.ConnectAs("video"), h.ConnectAs("search"), h.Connect()
		token := nodetest.TokenOf(t, b.Call("A#1 30/3 try pool"))
		enqueue(b, "A#2 30 0 pool")
		away.Call("H anna............ 1 " + hosttest.AccessToken("search"))
		enqueue(away, "A#3 30 0 pool")
		enqueue(a, "A#4 30/5 0 pool")
		back := h.Connect()
		back.Call("H anna............ 2 " + hosttest.AccessToken("search"))
		back.Expect("X 1", "X 1")
		h.Options.Access = sharedKeysPolicy(access.FixedLimit{Holders: 5, Key: "pool"}).Rules()
		h.Reload()
		expectNext(t, b, "E#2 A bad-limit pool")
		nodetest.TokenOf(t, a.Receive())
		back.Expect("A#3 30 0 pool", "E#3 A bad-limit pool")
		if _, waiting := h.Count(); waiting != 0 {
			t.Errorf("%d acquires still wait", waiting)
		}
		b.Expect("A#1 30/3 try pool", "A#1 "+token+" pool")
		b.Expect("K "+token+" 30 pool", "K "+token+" pool")
		h.Check()
	})
}

func TestClientAtItsKeyQuotaCannotQueue(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		policy := sharedKeysPolicy()
		policy.Clients[0].Quota.MaxKeys = 1
		h := hosttest.HostWithRules(t, policy.Rules())
		a, reader := h.ConnectAs("video"), h.ConnectAs("reader")
		reader.Acquire("30/*", "doc")
		own := a.Acquire("30", "own")
		a.Expect("A 30 0 doc", "E A too-many-keys doc")
		reader.Acquire("30/*", "doc")
		expectDenial(t, h, "video", "quota", "max_keys")
		if refused := h.Usage("video").Keys.Refused; refused != 1 {
			t.Errorf("%d refusals are counted, want 1", refused)
		}
		// The workers of one identity can still take turns at a key.
		next := h.ConnectAs("video")
		enqueue(next, "A 30 0 own")
		a.Call("R " + own + " own")
		nodetest.TokenOf(t, next.Receive())
	})
}

func TestWhoWithALimitNamesTheWaiterThatBlocksIt(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.StartedHost(t)
		c, writer := h.Connect(), h.Connect()
		c.Expect("K 0 who/* doc", "W 0 0 0 - doc")
		first := c.Acquire("30/*", "doc")
		c.Acquire("30/*", "doc")
		c.Expect("K 0 who/* doc", "W "+first+" 2 0 - doc")
		writer.Call("H " + wire.ClientID("import", "web3", strings.Repeat("r", 22)) + " 1")
		enqueue(writer, "A 30 0 doc")
		time.Sleep(2 * time.Second)
		for _, limit := range []string{"/*", "/3"} {
			c.Expect("K 0 who"+limit+" doc", "W 0 1 2 import@web3 doc")
		}
		for _, limit := range []string{"", "/1", "/2"} {
			c.Expect("K 0 who"+limit+" doc", "W "+first+" 2 2 - doc")
		}
		c.Expect("K 0 who/0 doc", "E K bad-limit doc")
	})
}
