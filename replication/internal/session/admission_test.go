package session_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/access"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/replication/internal/session"
	"github.com/caddylock/caddylock/test/nodetest"
)

// teamRules lets each team acquire its own keys. Other clients have no rights.
func teamRules(quotas ...access.PatternQuota) *access.Rules {
	policy := access.Policy{Quotas: quotas}
	for _, name := range []string{"anna", "bert", "carl"} {
		policy.Clients = append(policy.Clients, hosttest.Team(name, access.Grant{Right: access.Acquire, Key: name + "/", Prefix: true}))
	}
	return policy.Rules()
}

// hello returns the H request of one process of a team.
func hello(team string, process, connection int) string {
	return fmt.Sprintf("H %s-process-%04d.. %d %s\n", team, process, connection, hosttest.AccessToken(team))
}

// limitedHost starts a node with a connection limit and access rules.
func limitedHost(tb testing.TB, connections int, rules *access.Rules) *hosttest.Host {
	h := hosttest.NewHost(tb)
	h.Options.MaxConnections, h.Options.Access = connections, rules
	h.Start()
	return h
}

func TestClientsWithoutRightsCannotExhaustConnections(t *testing.T) {
	t.Parallel()
	for name, words := range map[string]string{
		"a ping": "P\n", "nothing": "", "an acquire": "A 30 0 anna/k\n", "an unknown access token": "H stranger-stranger 1 nobody-has-this-access-token\n",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			hosttest.Bubble(t, func(t *testing.T) {
				h := limitedHost(t, 10, teamRules())
				var strangers []*hosttest.AsyncCaller
				for range 2 * session.MinEvictable {
					strangers = append(strangers, h.ConnectAsync())
					if words != "" {
						strangers[len(strangers)-1].Write(words)
					}
					synctest.Wait()
				}
				anna := h.ConnectAsync()
				if got := anna.Exchange(hello("anna", 1, 1) + "A#1 30 0 anna/k\n"); len(got) != 2 || !strings.HasPrefix(got[1], "A#1 ") {
					t.Errorf("authorized client: got %q, want a grant", got)
				}
				evicted := 0
				for _, s := range strangers {
					if s.IsDisconnected() {
						evicted++
					}
				}
				if open := h.Node.Stats().Connections; open > session.MinEvictable+1 || evicted < session.MinEvictable-1 {
					t.Errorf("got %d open connections with %d of %d evicted, want about half evicted", open, evicted, len(strangers))
				}
			})
		})
	}
}

// A flood from another network never evicts the client. A flood from its own network does not
// either, as long as connections known to have no rights can be evicted instead.
func TestSlowHelloSurvivesConnectionFlood(t *testing.T) {
	t.Parallel()
	for name, flood := range map[string]struct{ from, words string }{
		"another address, silent":      {"192.0.2.1:%d", ""},
		"same address, with a ping":    {"198.51.100.7:%d", "P\n"},
		"one IPv6 network":             {"[2001:db8::%x]:7", ""},
		"another address, with a ping": {"192.0.2.1:%d", "P\n"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			hosttest.Bubble(t, func(t *testing.T) {
				h := limitedHost(t, 10, teamRules())
				connect := func(i int) {
					s := h.ConnectFrom(fmt.Sprintf(flood.from, 1+i))
					if flood.words != "" {
						s.Write(flood.words)
					}
					synctest.Wait()
				}
				for i := range session.MinEvictable {
					connect(i)
				}
				slow := h.ConnectFrom("198.51.100.7:4711")
				for i := range 3 * session.MinEvictable {
					connect(i)
				}
				if got := slow.Exchange(hello("anna", 1, 1)); len(got) != 1 || !strings.HasPrefix(got[0], "H lock/1 active") {
					t.Errorf("slow client: got %q, want a hello reply", got)
				}
			})
		})
	}
}

func TestCertificateProtectsSilentConnection(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := limitedHost(t, 10, teamRules())
		anna := h.ConnectWithCertificate(hosttest.Certificate{Name: "anna"})
		stranger := h.ConnectWithCertificate(hosttest.Certificate{Name: "eve"})
		synctest.Wait()
		for range 2 * session.MinEvictable {
			h.ConnectAsync()
			synctest.Wait()
		}
		if got := anna.Exchange("A 30 0 anna/k\n"); len(got) != 1 || nodetest.TokenOf(t, got[0]) == "" {
			t.Errorf("client with a certificate: got %q, want a grant", got)
		}
		if !stranger.IsDisconnected() {
			t.Error("a certificate without rights protected its connection")
		}
	})
}

func TestFairShareLeavesConnectionsForOthers(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := limitedHost(t, 64, teamRules())
		in := func(team string) (count int) {
			for i := range 64 {
				switch got := h.ConnectAsync().Exchange(hello(team, i, 1)); {
				case len(got) == 1 && strings.HasPrefix(got[0], "H lock/1 active"):
					count++
				case len(got) != 1 || got[0] != "E H too-many-conns -":
					t.Fatalf("%s: got %q, want a hello reply or too-many-conns", team, got)
				}
			}
			return count
		}
		if anna, bert := in("anna"), in("bert"); anna != 56 || bert != 7 {
			t.Errorf("of 64 connections the first team gets %d and the next %d, want 56 and 7", anna, bert)
		}
		late := h.ConnectWithCertificate(hosttest.Certificate{Name: "anna"})
		if got := late.Exchange("P\nA 30 0 anna/k\nP\n"); !slices.Equal(got, []string{"P", "E A too-many-conns anna/k"}) {
			t.Errorf("certificate of the first team: got %q, want P and too-many-conns", got)
		}
		time.Sleep(time.Second) // The summary is cached.
		if got := h.Node.ConnSummary(); got.Identity != "anna" || got.OfIdentity != 56 || h.Node.Stats().Refused[wire.CodeTooManyConns] == 0 {
			t.Errorf("got %+v, want 56 connections for anna and counted rejections", got)
		}
		usages := h.Node.Usages()
		if want := (replication.Allowance{Used: 56, Limit: 50, Bound: replication.BoundShare, Refused: 9}); len(usages) != 2 || usages[0].Identity != "anna" || usages[0].Connections != want {
			t.Errorf("got usages %+v, want %+v for the first team", usages, want)
		}
		for _, team := range []string{"anna", "bert"} {
			if h.Logs.FilterMessage("identity reached its connection limit: rejected a connection").FilterField(zap.String("identity", team)).Len() == 0 {
				t.Errorf("the log has no line about %s", team)
			}
		}
	})
}

// The node may not have noticed that the client's previous connection is dead.
func TestConnectionQuotaAllowsReconnect(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := limitedHost(t, 64, teamRules(access.PatternQuota{Pattern: access.Pattern{Prefix: true}, Quota: access.Quota{MaxConnections: 2}}))
		alive, dead := h.ConnectAsync(), h.ConnectAsync()
		alive.Exchange(hello("anna", 1, 1))
		dead.Exchange(hello("anna", 2, 1))
		if got := h.ConnectAsync().Exchange(hello("anna", 2, 2)); !slices.Equal(got, []string{"E H too-many-conns -"}) {
			t.Errorf("over the quota: got %q, want too-many-conns", got)
		}
		for range 2 {
			time.Sleep(5 * time.Second)
			alive.Exchange("P\n")
		}
		if got := h.ConnectAsync().Exchange(hello("anna", 2, 3)); len(got) != 1 || !strings.HasPrefix(got[0], "H lock/1 active") {
			t.Errorf("reconnect: got %q, want a hello reply", got)
		}
		if alive.IsDisconnected() || !dead.IsDisconnected() {
			t.Errorf("disconnected: live connection %t, silent one %t; want false, true", alive.IsDisconnected(), dead.IsDisconnected())
		}
		if got := h.ConnectAsync().Exchange(hello("bert", 1, 1)); len(got) != 1 || !strings.HasPrefix(got[0], "H lock/1 active") {
			t.Errorf("other team: got %q, want a hello reply", got)
		}
		alive.HangUp()
		synctest.Wait() // Otherwise the hello can overtake the hang-up. No time passes.
		if got := h.ConnectAsync().Exchange(hello("anna", 1, 2)); len(got) != 1 || !strings.HasPrefix(got[0], "H lock/1 active") {
			t.Errorf("reconnect right after a hang-up: got %q, want a hello reply", got)
		}
	})
}

func TestPlainWaiterGivesWayAtTheConnectionQuota(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := limitedHost(t, 64, teamRules(hosttest.QuotaFor("anna", access.Quota{MaxConnections: 1})))
		waiter := h.ConnectWithCertificate(hosttest.Certificate{Name: "anna"})
		waiter.Send("A 600 0 anna/k", "A 30 0 anna/k").Expect(t, "A ")
		time.Sleep(time.Minute)
		if waiter.IsDisconnected() {
			t.Fatal("the waiter was disconnected before another client needed its place")
		}

		h.ConnectWithCertificate(hosttest.Certificate{Name: "anna"}).Send("A 30 0 anna/other").Expect(t, "A ")
		if !waiter.IsDisconnected() {
			t.Error("the identity has two connections, want one")
		}
	})
}

// A client that was asked to reconnect briefly has two connections.
func TestConnectionQuotaAllowsReplacement(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.NewHost(t)
		h.Options.MaxConnectionAge = time.Minute
		h.Options.Access = teamRules(access.PatternQuota{Pattern: access.Pattern{Name: "anna"}, Quota: access.Quota{MaxConnections: 1}})
		h.Start()
		c := h.ConnectAsync()
		c.Exchange(hello("anna", 1, 1))
		for asked := false; !asked; {
			time.Sleep(session.HousekeepingInterval / 2)
			asked = slices.ContainsFunc(c.Exchange("P\n"), func(line string) bool { return strings.HasPrefix(line, "M - ") })
		}
		if got := h.ConnectAsync().Exchange(hello("anna", 1, 2)); len(got) != 1 || !strings.HasPrefix(got[0], "H lock/1 active") {
			t.Errorf("new connection: got %q, want a hello reply", got)
		}
	})
}

func TestNewRulesReclassifyOpenConnections(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := limitedHost(t, 10, nil)
		anna, stranger := h.ConnectAsync(), h.ConnectAsync()
		anna.Exchange(hello("anna", 1, 1))
		stranger.Exchange("P\n")
		change := func(rules *access.Rules) {
			h.Options.Access = rules
			h.Reload()
			time.Sleep(2 * session.HousekeepingInterval)
		}
		if got := h.Node.ConnSummary(); got.Evictable != 0 || got.OfIdentity != 2 {
			t.Errorf("without rules: got %+v, want 2 clients", got)
		}
		change(teamRules())
		if got := h.Node.ConnSummary(); got.Evictable != 1 || got.Identity != "anna" || got.OfIdentity != 1 {
			t.Errorf("with rules: got %+v, want anna and 1 evictable", got)
		}
		for range session.MinEvictable {
			h.ConnectAsync()
			synctest.Wait()
		}
		if anna.IsDisconnected() || !stranger.IsDisconnected() {
			t.Errorf("disconnected: with rights %t, without %t; want false, true", anna.IsDisconnected(), stranger.IsDisconnected())
		}
		change(access.NewRules(nil, nil))
		if got := h.Node.ConnSummary(); got.OfIdentity != 0 {
			t.Errorf("with rules that allow nothing: got %+v, want no clients", got)
		}
		change(nil)
		if got := h.Node.ConnSummary(); got.Identity != "" || got.OfIdentity != 1 {
			t.Errorf("without rules again: got %+v, want 1 anonymous client", got)
		}
	})
}

func TestPeersConnectDespiteConnectionLimit(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		nodes := hosttest.NewCluster(t, 2, func(o *replication.Options) { o.MaxConnections = 1 })
		nodes[0].Start()
		hosttest.AwaitSettled(t, nodes[0])
		a := &batchClient{t: t, id: "a-client-of-this-test"}
		a.connect(nodes[0])
		nodes[1].Start()
		hosttest.AwaitSettled(t, nodes[0], nodes[1])
		a.catchUp()
	})
}
