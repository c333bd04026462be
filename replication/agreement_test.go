package replication

import (
	"context"
	"net"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap/zaptest/observer"

	"github.com/caddylock/caddylock/replication/access"
)

// pair is a cluster of two nodes that are linked in memory. It needs a bubble.
type pair [2]*host

func startPair(t *testing.T, change func(i int, env *Env)) *pair {
	t.Helper()
	p := &pair{newHost(t), newHost(t)}
	for i := range p {
		p.configure(t, i, (*Node).startForTest, change)
	}
	time.Sleep(5 * time.Second)
	for i, h := range p {
		if peer := h.node.Status().Peers[1-i]; !peer.Linked {
			t.Fatalf("after five seconds node %d has no link: %+v", i, peer)
		}
	}
	return p
}

func (n *Node) startForTest(env Env) {
	if err := n.Start(context.Background(), env); err != nil {
		panic(err)
	}
}

// configure passes the configuration of node i to apply, which starts or reconfigures it.
func (p *pair) configure(t *testing.T, i int, how func(*Node, Env), change func(i int, env *Env)) {
	t.Helper()
	env := p[i].env()
	env.Cluster = clusterOf(selfAddr, peerAddr)
	env.Cluster.Advertise = env.Cluster.Peers[i]
	env.Cluster.Dial = p.dial
	if change != nil {
		change(i, &env)
	}
	how(p[i].node, env)
}

func (p *pair) dial(_ context.Context, addr string) (net.Conn, error) {
	to := p[slices.Index([]string{selfAddr, peerAddr}, addr)]
	if to.node.Status().Role == "" {
		return nil, syscall.ECONNREFUSED
	}
	client, server := newPipe()
	to.serve(server)
	return client, nil
}

func (p *pair) stop(t *testing.T) {
	t.Helper()
	for _, h := range p {
		if err := h.stop(); err != nil {
			t.Error(err)
		}
	}
}

// trouble returns the problem that the status of node i reports for its peer.
func (p *pair) trouble(i int) string { return p[i].node.Status().Peers[1-i].Trouble }

// differences returns the differences in settings that node i has logged. An empty string means
// that the settings agree again.
func (p *pair) differences(i int) (logged []string) {
	isOne := func(e observer.LoggedEntry) bool {
		event, _ := e.ContextMap()["event"].(string)
		return strings.HasPrefix(event, "settings-")
	}
	for _, e := range p[i].logs.Filter(isOne).All() {
		differences, _ := e.ContextMap()["differences"].(string)
		logged = append(logged, differences)
	}
	return logged
}

// A node without access rules serves any client as soon as it becomes active.
func TestPeerWithoutAccessRulesIsReported(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		with := func(i int, env *Env) {
			if i == 0 {
				env.Options.Access = officeRules()
			}
		}
		p := startPair(t, with)
		defer p.stop(t)
		time.Sleep(settingsPatience)
		want := []string{"access rules, and here there are none", "no access rules, so that it would let everybody do everything"}
		for i := range p {
			if got := p.trouble(i); !strings.Contains(got, want[1-i]) || !p[i].node.Status().Peers[1-i].Differs {
				t.Errorf("node %d: got trouble %q, want the difference in access rules", i, got)
			}
		}
		p.configure(t, 1, (*Node).Reconfigure, func(_ int, env *Env) { env.Options.Access = officeRules() })
		time.Sleep(time.Second)
		synctest.Wait()
		for i := range p {
			if got := p.trouble(i); got != "" || p[i].node.Status().Peers[1-i].Differs {
				t.Errorf("node %d with equal rules: got trouble %q, want none", i, got)
			}
			if got := p.differences(i); !slices.Equal(got, []string{want[1-i], ""}) {
				t.Errorf("node %d logged %q, want the difference and its end", i, got)
			}
		}
	})
}

// Settings differ briefly during a rolling reload. Limits derived from each machine's memory may
// differ permanently.
func TestRollingReloadReportsNoDifference(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		p := startPair(t, func(i int, env *Env) { env.Options.Memory = int64(i+1) << 30 })
		defer p.stop(t)
		for range 5 {
			for i := range p {
				p.configure(t, i, (*Node).Reconfigure, func(_ int, env *Env) { env.Options.MaxLease++ })
				time.Sleep(settingsPatience * 4 / 5)
			}
			p[0].options.MaxLease++
			p[1].options.MaxLease++
		}
		for i := range p {
			if got := p.differences(i); got != nil || p.trouble(i) != "" {
				t.Errorf("node %d: got log lines %q and trouble %q, want none", i, got, p.trouble(i))
			}
		}
	})
}

// A secret is rotated in three rounds, during which each node also knows its peer's secret.
func TestAccessRulesAreComparedDuringSecretRotation(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		secrets := []string{"a secret of this test", "another secret than that"}
		rules := officeRules()
		p := startPair(t, func(i int, env *Env) {
			env.Options.Access = rules
			env.Cluster.Secrets = secrets
			if i == 1 {
				env.Cluster.Secrets = []string{secrets[1], secrets[0]}
			}
		})
		defer p.stop(t)
		time.Sleep(2 * settingsPatience)
		for i := range p {
			if got := p.trouble(i); got != "" {
				t.Errorf("node %d: got trouble %q, want none", i, got)
			}
		}
		p.configure(t, 0, (*Node).Reconfigure, func(_ int, env *Env) {
			env.Options.Access = access.NewRules([]access.Grant{{Right: access.Acquire, Prefix: true}}, nil)
			env.Cluster.Secrets = secrets
		})
		time.Sleep(2 * settingsPatience)
		for i := range p {
			if got := p.trouble(i); !strings.Contains(got, "it has other access rules") {
				t.Errorf("node %d: got trouble %q, want the difference in access rules", i, got)
			}
		}
	})
}

// Each setting that affects clients is reported under its name in the configuration.
func TestEveryDifferingSettingIsNamed(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		p := startPair(t, func(i int, env *Env) {
			if o := &env.Options; i == 1 {
				o.MaxLease, o.ReconnectGrace, o.ClientTimeout, o.MaxConnectionAge = time.Hour, time.Second, time.Minute, time.Hour
				o.MaxKeys, o.FixedMaxKeys, o.MaxConnections, o.FixedMaxConnections = 7, true, 8, true
				o.MaxWaitersPerKey, o.MaxWaiters, o.MaxKeyBytes, o.MaxOutbox, o.Sync = 9, 11, 10, LeastMaxOutbox, true
				o.Revoked = newTestCA(t).revoke()
			}
		})
		defer p.stop(t)
		time.Sleep(2 * settingsPatience)
		got := p.trouble(0)
		for _, c := range compared {
			if c.name != accessSetting && c.patience == 0 && !strings.Contains(got, "another "+c.name+" (") {
				t.Errorf("%s is missing from %q", c.name, got)
			}
		}
		if !strings.Contains(got, "another max_lease (1h0m0s, and here 24h0m0s)") || !strings.Contains(got, "another max_keys (7, and here not set)") {
			t.Errorf("got %q, want both nodes' values", got)
		}
	})
}

// An eavesdropper must not be able to test guessed names and keys against the mark.
func TestAccessMarkDependsOnSecretAndPeer(t *testing.T) {
	t.Parallel()
	marks := make(map[string]bool)
	for _, secret := range []string{"a secret of this test", "another secret than that"} {
		for _, to := range []string{selfAddr, peerAddr} {
			marks[accessMark(secret, selfAddr, to, "digest")] = true
		}
	}
	if len(marks) != 4 {
		t.Errorf("got %d distinct marks, want 4", len(marks))
	}
}
