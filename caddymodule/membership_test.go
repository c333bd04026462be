package caddymodule

import (
	"context"
	"net"
	"strings"
	"syscall"
	"testing"

	"github.com/caddyserver/caddy/v2"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/ports"
)

// appIn returns an app that advertises the first of peers. It stores id in MaxKeyBytes to identify
// its options.
func appIn(t *testing.T, h *host, id int, peers ...string) *App {
	t.Helper()
	app := newApp(t, h)
	app.settings.options.MaxKeyBytes = id
	app.settings.cluster = replication.Cluster{Peers: peers, Secrets: []string{secretText}}
	app.settings.cluster.Dial = func(context.Context, string) (net.Conn, error) { return nil, syscall.ECONNREFUSED }
	if len(peers) > 0 {
		app.settings.cluster.Advertise = peers[0]
	}
	return app
}

// applied identifies the options and the peers that a host gives its node.
type applied struct {
	id    int
	peers string
}

func appliedBy(h *host) applied {
	env := h.nodeSettings(h.apps)
	return applied{env.Options.MaxKeyBytes, strings.Join(env.Cluster.Peers, " ")}
}

// step adds or removes an app and names the settings that must then apply.
type step struct {
	do   func(*App) error
	app  *App
	want applied
}

func takeSteps(t *testing.T, h *host, steps []step) {
	t.Helper()
	for i, s := range steps {
		must(t, s.do(s.app))
		if got := appliedBy(h); got != s.want {
			t.Fatalf("step %d: got %+v, want %+v", i+1, got, s.want)
		}
	}
}

const nodeA, nodeB, nodeC = "127.0.0.1:1", "127.0.0.1:2", "127.0.0.1:3"

func TestMembershipChangeWaitsForOldApp(t *testing.T) {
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
			freshDirs(t)
			bubble(t, func(t *testing.T) { // A node that has joined waits for a successor when it stops.
				h := newHost()
				old, other := appIn(t, h, 1, c.before...), appIn(t, h, 2, c.after...)
				before, after := strings.Join(c.before, " "), strings.Join(c.after, " ")
				takeSteps(t, h, []step{
					{h.add, old, applied{1, before}},
					{h.add, other, applied{2, before}}, // a reload that fails
					{h.remove, other, applied{1, before}},
					{h.add, other, applied{2, before}}, // a reload that succeeds
					{h.remove, old, applied{2, after}},
					{h.remove, old, applied{2, after}}, // again, as Cleanup does
				})
				must(t, h.remove(other))
			})
		})
	}
	t.Run("other peers do not wait", func(t *testing.T) {
		freshDirs(t)
		h := newHost()
		old, other := appIn(t, h, 1, nodeA, nodeB), appIn(t, h, 2, nodeA, nodeC, nodeB)
		takeSteps(t, h, []step{
			{h.add, old, applied{1, ab}},
			{h.add, other, applied{2, nodeA + " " + nodeC + " " + nodeB}},
			{h.remove, other, applied{1, ab}},
		})
		must(t, h.remove(old))
	})
}

func TestOldestAppDeterminesMembership(t *testing.T) {
	freshDirs(t)
	h := newHost()
	a, b := appIn(t, h, 1, nodeA, nodeB), appIn(t, h, 2, nodeB, nodeA)
	again := appIn(t, h, 3, nodeA, nodeC)
	takeSteps(t, h, []step{
		{h.add, a, applied{1, nodeA + " " + nodeB}},
		{h.add, b, applied{2, nodeA + " " + nodeB}},
		{h.add, again, applied{3, nodeA + " " + nodeC}},
		{h.remove, a, applied{3, nodeB + " " + nodeA}},
		{h.remove, b, applied{3, nodeA + " " + nodeC}},
	})
	must(t, h.remove(again))
}

func TestFailedReloadKeepsMembership(t *testing.T) {
	for _, in := range []string{"provision", "start"} {
		t.Run(in, func(t *testing.T) {
			addr, other := ports.Free(t), ports.Free(t)
			run(t, plainConfig(addr, "advertise "+addr))
			s := nodetest.Dial(t, addr)
			token := s.Acquire("3600", "k")
			for range randomOrders {
				if err := caddy.Load([]byte(lockApp(`"advertise": "`+other+`"`, failing(in))), true); err == nil {
					t.Fatal("the configuration loaded, want an error")
				}
				if got := nodeEnv(t).Cluster.Advertise; got != addr {
					t.Fatalf("after a failed reload the node is %s, want %s", got, addr)
				}
				s.ExpectHolder(token, "k")
			}
			mustLoad(t, plainConfig(addr, "advertise "+other))
			if got := nodeEnv(t).Cluster.Advertise; got != other {
				t.Errorf("after a reload the node is %s, want %s", got, other)
			}
			s.ExpectHolder(token, "k")
		})
	}
}
