package replication_test

import (
	"context"
	"net"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/access"
	"github.com/caddylock/caddylock/replication/internal/engine"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/test/nodetest"
)

// pair is a cluster of two nodes that are linked in memory. It needs a bubble.
type pair [2]*hosttest.Host

func startPair(t *testing.T, change func(i int, settings *replication.Settings)) *pair {
	t.Helper()
	p := &pair{hosttest.NewHost(t), hosttest.NewHost(t)}
	for i := range p {
		p.configure(t, i, startForTest, change)
	}
	time.Sleep(5 * time.Second)
	for i, h := range p {
		if peer := h.Node.Status().Peers[1-i]; !peer.Linked {
			t.Fatalf("after five seconds node %d has no link: %+v", i, peer)
		}
	}
	return p
}

func startForTest(n *replication.Node, settings replication.Settings) {
	if err := n.Start(context.Background(), settings); err != nil {
		panic(err)
	}
}

// configure passes the configuration of node i to apply, which starts or reconfigures it.
func (p *pair) configure(t *testing.T, i int, apply func(*replication.Node, replication.Settings), change func(i int, settings *replication.Settings)) {
	t.Helper()
	settings := p[i].Settings()
	settings.Cluster = hosttest.ClusterOf(hosttest.SelfAddr, hosttest.PeerAddr)
	settings.Cluster.Advertise = settings.Cluster.Peers[i]
	settings.Cluster.Dial = p.dial
	if change != nil {
		change(i, &settings)
	}
	apply(p[i].Node, settings)
}

func (p *pair) dial(_ context.Context, addr string) (net.Conn, error) {
	to := p[slices.Index([]string{hosttest.SelfAddr, hosttest.PeerAddr}, addr)]
	if to.Node.Status().Role == "" {
		return nil, syscall.ECONNREFUSED
	}
	client, server := nodetest.Pipe()
	to.Serve(server)
	return client, nil
}

func (p *pair) stop() {
	for _, h := range p {
		h.MustStop()
	}
}

// trouble returns the problem that the status of node i reports for its peer.
func (p *pair) trouble(i int) string { return p[i].Node.Status().Peers[1-i].Trouble }

// differences returns the differences in settings that node i has logged. An empty string means
// that the settings agree again.
func (p *pair) differences(i int) (logged []string) {
	isOne := func(e observer.LoggedEntry) bool {
		event, _ := e.ContextMap()["event"].(string)
		return strings.HasPrefix(event, "settings-")
	}
	for _, e := range p[i].Logs.Filter(isOne).All() {
		differences, _ := e.ContextMap()["differences"].(string)
		logged = append(logged, differences)
	}
	return logged
}

// A node without access rules serves any client as soon as it becomes active.
func TestPeerWithoutAccessRulesIsReported(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		with := func(i int, settings *replication.Settings) {
			if i == 0 {
				settings.Options.Access = hosttest.OfficeRules()
			}
		}
		p := startPair(t, with)
		defer p.stop()
		time.Sleep(engine.SettingsTolerance)
		want := []string{"access rules (this node has none)", "no access rules (it would allow everything)"}
		for i := range p {
			if got := p.trouble(i); !strings.Contains(got, want[1-i]) || !p[i].Node.Status().Peers[1-i].Differs {
				t.Errorf("node %d: got trouble %q, want the difference in access rules", i, got)
			}
		}
		p.configure(t, 1, (*replication.Node).Reconfigure, func(_ int, settings *replication.Settings) { settings.Options.Access = hosttest.OfficeRules() })
		time.Sleep(time.Second)
		synctest.Wait()
		for i := range p {
			if got := p.trouble(i); got != "" || p[i].Node.Status().Peers[1-i].Differs {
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
	hosttest.Bubble(t, func(t *testing.T) {
		p := startPair(t, func(i int, settings *replication.Settings) { settings.Options.Memory = int64(i+1) << 30 })
		defer p.stop()
		for range 5 {
			for i := range p {
				p.configure(t, i, (*replication.Node).Reconfigure, func(_ int, settings *replication.Settings) { settings.Options.MaxLease++ })
				time.Sleep(engine.SettingsTolerance * 4 / 5)
			}
			p[0].Options.MaxLease++
			p[1].Options.MaxLease++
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
	hosttest.Bubble(t, func(t *testing.T) {
		secrets := []string{"a secret of this test", "a different secret of this test"}
		rules := hosttest.OfficeRules()
		p := startPair(t, func(i int, settings *replication.Settings) {
			settings.Options.Access = rules
			settings.Cluster.Secrets = secrets
			if i == 1 {
				settings.Cluster.Secrets = []string{secrets[1], secrets[0]}
			}
		})
		defer p.stop()
		time.Sleep(2 * engine.SettingsTolerance)
		for i := range p {
			if got := p.trouble(i); got != "" {
				t.Errorf("node %d: got trouble %q, want none", i, got)
			}
		}
		p.configure(t, 0, (*replication.Node).Reconfigure, func(_ int, settings *replication.Settings) {
			settings.Options.Access = access.NewRules([]access.Grant{{Right: access.Acquire, Prefix: true}}, nil)
			settings.Cluster.Secrets = secrets
		})
		time.Sleep(2 * engine.SettingsTolerance)
		for i := range p {
			if got := p.trouble(i); !strings.Contains(got, "it has different access rules") {
				t.Errorf("node %d: got trouble %q, want the difference in access rules", i, got)
			}
		}
	})
}

// Each setting that affects clients is reported under its name in the configuration.
func TestEveryDifferingSettingIsNamed(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		p := startPair(t, func(i int, settings *replication.Settings) {
			if o := &settings.Options; i == 1 {
				o.MaxLease, o.ReconnectGrace, o.ClientTimeout, o.MaxConnectionAge = time.Hour, time.Second, time.Minute, time.Hour
				o.MaxKeys, o.FixedMaxKeys, o.MaxConnections, o.FixedMaxConnections = 7, true, 8, true
				o.MaxWaitersPerKey, o.MaxWaiters, o.MaxKeyBytes, o.MaxOutbox, o.Sync = 9, 11, 10, replication.LeastMaxOutbox, true
				o.Revoked = hosttest.NewCA(t).Revoke()
				o.LongWait, o.MaxHistory = time.Minute, 1<<20
				o.Heartbeat, o.FailureTimeout = 100*time.Millisecond, 3*time.Second
				o.FailbackDelay = time.Minute
				o.Journal = replication.JournalOff
				o.Monitor = &replication.Monitor{"nightly": time.Hour}
				o.NoEventLoop = true
				settings.Audit = zap.NewNop()
			} else {
				settings.Audit = nil
			}
		})
		defer p.stop()
		time.Sleep(2 * engine.SettingsTolerance)
		got := p.trouble(0)
		for _, name := range []string{
			"max_lease", "max_keys", "max_waiters_per_key", "max_waiters", "max_connections", "max_key_bytes", "max_outbox",
			"reconnect_grace", "client_timeout", "max_connection_age", "replication", "crl_file",
			"long_wait", "max_history", "heartbeat", "failure_timeout", "failback_delay", "journal", "monitor", "audit",
		} {
			if !strings.Contains(got, "a different "+name+" (") {
				t.Errorf("%s is missing from %q", name, got)
			}
		}
		if strings.Contains(got, "event_loop") || strings.Contains(got, "nightly") {
			t.Errorf("got %q, want neither a local option nor a monitored key", got)
		}
		if !strings.Contains(got, "max_lease (1h there, 24h here)") || !strings.Contains(got, "max_keys (7 there, not set here)") {
			t.Errorf("got %q, want both nodes' values", got)
		}
	})
}
