package engine_test

import (
	"context"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/internal/version"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/internal/engine"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/test/memdisk"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/poll"
)

// operatorStories are what an operator sees alike in every mode. Each begins with three nodes in sync, of
// which a is active. The time is virtual.
var operatorStories = map[string]func(a, b, c *member){
	"a new cluster serves without a warning": func(a, b, c *member) {
		a.logs("peer-alive", "became-active", "serving", "standby-synced")
		b.logs("following")
		a.staysActive()
		for _, m := range []*member{a, b, c} {
			m.neverLogged("peer-dead", "settings-differ", "unreachable", "alone", "paused")
			b.sees(m, func(p replication.Peer) bool {
				return p.Trouble == "" && p.Version == version.String() && p.Journal == m.Node.Status().Journal.Mode
			})
		}
	},
	"the active node is restarted": func(a, b, _ *member) {
		a.stop()
		a.logs("handoff-started", "handoff-done")
		b.becomesActive()
		b.logs("peer-stopped")
		a.start()
		a.becomesActive()
		b.neverLogged("peer-dead", "active-lost")
	},
	"the active node crashes": func(a, b, _ *member) {
		a.kill()
		b.becomesActive()
		b.logs("peer-dead", "active-lost", "became-active", "serving")
		b.sees(a, func(p replication.Peer) bool { return p.Role == "" && strings.Contains(p.Trouble, "refused") })
		a.start()
		a.becomesActive()
	},
	"both standbys crash": func(a, b, c *member) {
		b.kill()
		a.logs("peer-dead")
		a.neverLogged("alone")
		c.kill()
		a.logs("alone")
	},
	"a peers list has another order": func(a, _, c *member) {
		c.Cluster.Peers = []string{addrs[2], addrs[1], addrs[0]}
		c.Reload()
		a.logs("peers-lists-differ")
		c.logs("peers-lists-differ")
		a.sees(c, func(p replication.Peer) bool { return strings.Contains(p.Trouble, "the peers lists differ") })
		a.staysActive()
		c.Cluster.Peers = addrs
		c.Reload()
		a.logs("peers-lists-agree")
	},
	"a standby has another option": func(a, b, _ *member) {
		b.Options.LongWait = time.Minute
		b.Reload()
		time.Sleep(engine.SettingsTolerance)
		a.logs("settings-differ")
		a.sees(b, func(p replication.Peer) bool {
			return strings.Contains(p.Differences, "long_wait (1m there, 1s here)")
		})
		b.Options = a.Options
		b.Reload()
		a.logs("settings-agree")
	},
	"the first node misses a change of the access rules": func(a, b, c *member) {
		a.stop()
		b.becomesActive()
		b.sees(c, func(p replication.Peer) bool { return p.Synced }) // A voter without a leader would elect a.
		for _, m := range []*member{b, c} {
			m.Options.Access = hosttest.OfficeRules()
			m.Reload()
		}

		a.start()
		b.sees(a, func(p replication.Peer) bool { return p.Synced })
		b.staysActive()
		b.stop()
		c.becomesActive()
		c.staysActive()

		a.Options.Access = hosttest.OfficeRules()
		a.Reload()
		a.becomesActive()
	},
	"a standby has another secret": func(a, b, _ *member) {
		b.Cluster.Secrets = []string{"another secret of this test"}
		b.Reload()
		a.logs("secrets-differ")
		a.sees(b, func(p replication.Peer) bool { return p.Differs })
	},
	"the active node's listener fails": func(a, b, c *member) {
		time.Sleep(a.Options.FailureTimeout) // The self-check must have worked once.
		a.listening.Store(false)
		b.becomesActive()
		a.logs("own-address-silent", "unreachable")
		c.sees(a, func(p replication.Peer) bool { return p.ShutsOutClients && p.Trouble != "" })
		b.staysActive()
		a.listening.Store(true)
		a.logs("reachable")
		a.becomesActive()
	},
	"the active node's certificate expires": func(a, b, c *member) {
		a.certify(time.Second)
		b.becomesActive()
		c.await("knows the certificate", func() bool { return len(c.Node.Status().Certificates[addrs[0]]) == 1 })
		b.staysActive()
		a.certify(time.Hour)
		a.becomesActive()
	},
	"a standby with an expired certificate is passed over": func(a, b, c *member) {
		b.certify(0)
		c.sees(b, func(p replication.Peer) bool { return p.ShutsOutClients })
		a.kill()
		c.becomesActive()
		b.neverLogged("became-active")
	},
	"all certificates have expired": func(a, b, c *member) {
		for _, m := range []*member{c, b, a} {
			m.certify(0)
			a.sees(m, func(p replication.Peer) bool { return p.ShutsOutClients })
		}
		a.staysActive()
	},
}

func TestOperatorStoriesEndAlikeInEveryMode(t *testing.T) {
	t.Parallel()
	for name, story := range operatorStories {
		for _, mode := range []string{"async", "sync", "quorum"} {
			hosttest.BubbleRun(t, name+"/"+mode, func(t *testing.T) {
				all := newMembers(t, mode)
				for _, m := range all {
					m.start()
					defer m.kill()
				}
				all[0].await("has two standbys", func() bool { return len(all[0].Node.Status().Synced) == 2 })
				story(all[0], all[1], all[2])
			})
		}
	}
}

// This is a known limit. The access rules are not in the log, and Raft must elect the voter with the newer log.
func TestLaggingVoterElectsANodeThatMissedAChangeOfTheAccessRules(t *testing.T) {
	t.Parallel()
	hosttest.BubbleRun(t, "quorum", func(t *testing.T) {
		all := newMembers(t, "quorum")
		for _, m := range all {
			m.start()
			defer m.kill()
		}
		a, b, c := all[0], all[1], all[2]
		a.await("has two standbys", func() bool { return len(a.Node.Status().Synced) == 2 })

		c.kill() // It never hears of b's term.
		a.stop()
		b.logs("became-active")
		b.Options.Access = hosttest.OfficeRules()
		b.Reload()
		c.Options.Access = hosttest.OfficeRules()

		b.kill()
		c.start()
		a.start()
		a.becomesActive()
		c.neverLogged("became-active")

		// The old rules apply until the operator deploys to a, and the nodes say so.
		b.start()
		time.Sleep(engine.SettingsTolerance)
		for _, m := range []*member{b, c} {
			m.logs("settings-differ")
			m.sees(a, func(p replication.Peer) bool { return strings.Contains(p.Differences, "no access rules") })
		}
		a.staysActive()
		a.Options.Access = hosttest.OfficeRules()
		a.Reload()
		b.logs("settings-agree")
	})
}

var addrs = []string{"a:1", "b:1", "c:1"}

// member is a node whose links are in memory.
type member struct {
	*hosttest.Host
	t         *testing.T
	disk      memdisk.Dir
	listening atomic.Bool
}

func newMembers(t *testing.T, mode string) (all []*member) {
	dial := func(_ context.Context, addr string) (net.Conn, error) {
		to := all[slices.Index(addrs, addr)]
		if !to.listening.Load() {
			return nil, syscall.ECONNREFUSED
		}
		near, far := nodetest.Pipe()
		to.Serve(far)
		return near, nil
	}

	for _, addr := range addrs {
		m := &member{Host: hosttest.NewHost(t), t: t}
		m.Options.Sync, m.Options.Quorum = mode == "sync", mode == "quorum"
		m.Options.FailbackDelay = time.Second
		m.Cluster = replication.Cluster{Advertise: addr, Peers: addrs, Secrets: []string{"a secret of this test"}, Dial: dial}
		all = append(all, m)
	}
	return all
}

func (m *member) start() {
	if m.HasStopped() {
		m.ReplaceNode(hosttest.RealWorld())
	}
	settings := m.Settings()
	settings.Journal = &m.disk
	if err := m.Node.Start(context.Background(), settings); err != nil {
		m.t.Fatal(err)
	}
	m.listening.Store(true)
}

// closeListener returns once no dial is under way.
func (m *member) closeListener() {
	m.listening.Store(false)
	synctest.Wait()
}

func (m *member) stop() {
	m.closeListener()
	m.MustStop()
}

func (m *member) kill() {
	m.closeListener()
	m.Kill()
}

func (m *member) certify(left time.Duration) {
	m.Node.SetCertificates([]replication.Certificate{{Name: "lock", Served: true, Until: time.Now().Add(left)}})
}

func (m *member) await(what string, is func() bool) {
	m.t.Helper()
	poll.Until(m.t, m.Cluster.Advertise+" "+what, is)
}

func (m *member) count(event string) int { return m.Logs.FilterField(zap.String("event", event)).Len() }

func (m *member) logs(events ...string) {
	m.t.Helper()
	for _, event := range events {
		m.await("logs "+event, func() bool { return m.count(event) > 0 })
	}
}

func (m *member) neverLogged(events ...string) {
	m.t.Helper()
	for _, event := range events {
		if m.count(event) > 0 {
			m.t.Errorf("%s has logged %s", m.Cluster.Advertise, event)
		}
	}
}

func (m *member) sees(other *member, is func(replication.Peer) bool) {
	m.t.Helper()
	addr := other.Cluster.Advertise
	m.await("has the expected status of "+addr, func() bool { return is(m.Node.Status().Peers[slices.Index(m.Cluster.Peers, addr)]) })
}

func (m *member) becomesActive() {
	m.t.Helper()
	m.await("is active", m.Node.Serving)
}

func (m *member) staysActive() {
	m.t.Helper()
	before := m.count("handoff-started")
	time.Sleep(4 * m.Options.FailbackDelay)
	if !m.Node.Serving() || m.count("handoff-started") != before {
		m.t.Errorf("%s has not stayed active", m.Cluster.Advertise)
	}
}
