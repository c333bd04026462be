package caddymodule

import (
	"context"
	"net"
	"strings"
	"syscall"
	"testing"

	"github.com/caddyserver/caddy/v2"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/test/clustertest"
)

// appIn is an app outside of Caddy in a cluster; its first node is this one.
func appIn(t *testing.T, h *host, most int, peers ...string) *App {
	t.Helper()
	app := newApp(t, h)
	app.settings.options.MaxKeyBytes = most
	app.settings.cluster = replication.Cluster{Peers: peers, Secrets: []string{secretText}}
	app.settings.cluster.Dial = func(context.Context, string) (net.Conn, error) { return nil, syscall.ECONNREFUSED }
	if len(peers) > 0 {
		app.settings.cluster.Advertise = peers[0]
	}
	return app
}

// counts is what a host runs its node with: a number that tells the options of
// apps apart, and the peers.
type counts struct {
	most  int
	peers string
}

func whatCounts(h *host) counts {
	env := h.env(h.apps)
	return counts{env.Options.MaxKeyBytes, strings.Join(env.Cluster.Peers, " ")}
}

// step adds or removes an app, and says what counts then.
type step struct {
	do   func(*App) error
	app  *App
	want counts
}

func takeSteps(t *testing.T, h *host, steps []step) {
	t.Helper()
	for i, s := range steps {
		mustDo(t, s.do(s.app))
		if got := whatCounts(h); got != s.want {
			t.Fatalf("after step %d %+v counts, want %+v", i+1, got, s.want)
		}
	}
}

const nodeA, nodeB, nodeC = "127.0.0.1:1", "127.0.0.1:2", "127.0.0.1:3"

func TestAnotherMembershipWaitsForTheOldConfigurationToStop(t *testing.T) {
	ab := nodeA + " " + nodeB
	for what, c := range map[string]struct{ before, after []string }{
		"another name":          {[]string{nodeA, nodeB}, []string{nodeC, nodeA, nodeB}},
		"another name alone":    {[]string{nodeA}, []string{nodeB}},
		"no name any more":      {[]string{nodeA}, nil},
		"a name":                {nil, []string{nodeA}},
		"joining":               {nil, []string{nodeA, nodeB}},
		"leaving":               {[]string{nodeA, nodeB}, nil},
		"joining with a name":   {[]string{nodeA}, []string{nodeA, nodeB}},
		"leaving with the name": {[]string{nodeA, nodeB}, []string{nodeA}},
	} {
		t.Run(what, func(t *testing.T) {
			freshFolders(t)
			bubble(t, func(t *testing.T) { // A node that has joined waits for a successor when it stops.
				h := newHost()
				old, other := appIn(t, h, 1, c.before...), appIn(t, h, 2, c.after...)
				before, after := strings.Join(c.before, " "), strings.Join(c.after, " ")
				takeSteps(t, h, []step{
					{h.add, old, counts{1, before}},
					{h.add, other, counts{2, before}}, // a reload that fails
					{h.remove, other, counts{1, before}},
					{h.add, other, counts{2, before}}, // a reload that does not
					{h.remove, old, counts{2, after}},
					{h.remove, old, counts{2, after}}, // again, as Cleanup does
				})
				mustDo(t, h.remove(other))
			})
		})
	}
	t.Run("other peers do not wait", func(t *testing.T) {
		freshFolders(t)
		h := newHost()
		old, other := appIn(t, h, 1, nodeA, nodeB), appIn(t, h, 2, nodeA, nodeC, nodeB)
		takeSteps(t, h, []step{
			{h.add, old, counts{1, ab}},
			{h.add, other, counts{2, nodeA + " " + nodeC + " " + nodeB}},
			{h.remove, other, counts{1, ab}},
		})
		mustDo(t, h.remove(old))
	})
}

func TestTheOldestStartedAppSaysWhoTheNodeIs(t *testing.T) {
	freshFolders(t)
	h := newHost()
	a, b := appIn(t, h, 1, nodeA, nodeB), appIn(t, h, 2, nodeB, nodeA)
	again := appIn(t, h, 3, nodeA, nodeC)
	takeSteps(t, h, []step{
		{h.add, a, counts{1, nodeA + " " + nodeB}},
		{h.add, b, counts{2, nodeA + " " + nodeB}},
		{h.add, again, counts{3, nodeA + " " + nodeC}},
		{h.remove, a, counts{3, nodeB + " " + nodeA}},
		{h.remove, b, counts{3, nodeA + " " + nodeC}},
	})
	mustDo(t, h.remove(again))
}

func TestAFailedReloadLeavesTheMembershipAlone(t *testing.T) {
	for _, in := range []string{"provision", "start"} {
		t.Run(in, func(t *testing.T) {
			addr, other := clustertest.FreeAddr(t), clustertest.FreeAddr(t)
			run(t, plain(addr, "advertise "+addr))
			s := speak(t, addr)
			token := s.acquire("k", "3600")
			for range randomOrders {
				if err := caddy.Load([]byte(lockApp(`"advertise": "`+other+`"`, failing(in))), true); err == nil {
					t.Fatal("the configuration does not fail")
				}
				if got := nodeEnv(t).Cluster.Advertise; got != addr {
					t.Fatalf("after a failed reload the node is %s, want %s", got, addr)
				}
				s.wantHeld("k", token)
			}
			mustLoad(t, plain(addr, "advertise "+other))
			if got := nodeEnv(t).Cluster.Advertise; got != other {
				t.Errorf("after a reload the node is %s, want %s", got, other)
			}
			s.wantHeld("k", token)
		})
	}
}
