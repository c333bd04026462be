package session_test

import (
	"crypto/x509"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/access"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/test/nodetest"
)

// keptConn is a connection that the client team-a has opened at a standby.
type keptConn struct {
	*nodetest.Caller
	t               *testing.T
	active, standby *hosttest.ClusterNode
}

// openAtStandby starts a cluster, and says hello with a certificate, or with an access token if that is nil.
func openAtStandby(t *testing.T, mode string, certificate access.Certificate) *keptConn {
	nodes := hosttest.StartAll(t, hosttest.NewJournaledCluster(t, 3, func(o *replication.Options) {
		o.Quorum, o.Access = mode == "quorum", hosttest.Teams()
	}))
	synctest.Wait() // The standby has read the active node's announcement.
	sock := nodes[1].Node.Connect(replication.Caller{Certificate: certificate})
	c := &keptConn{nodetest.NewCaller(t, sock), t, nodes[0], nodes[1]}

	hello := "H anna............ 1"
	if certificate == nil {
		hello += " " + hosttest.AccessToken("team-a")
	}
	c.Send(hello, "A 60 try k")
	c.ExpectLines("H lock/1 standby ", "M "+c.active.Addr+" A k")
	return c
}

// promote makes the standby active, and reads its notice.
func (c *keptConn) promote() {
	c.t.Helper()
	if _, err := c.active.Node.Handoff(c.t.Context(), replication.HandoffRequest{To: c.standby.Addr, Keep: time.Hour}); err != nil {
		c.t.Fatal(err)
	}
	c.ExpectLines("M " + c.standby.Addr + " ")
}

func TestReloadAppliesToConnectionFromBeforePromotion(t *testing.T) {
	t.Parallel()
	renamed := hosttest.Team("team-a", access.Grant{Right: access.Acquire, Prefix: true})
	renamed.Name = "team-c"
	shortLeases := access.Policy{
		Clients: []access.Client{renamed},
		Quotas:  []access.PatternQuota{hosttest.QuotaFor("team-c", access.Quota{MaxLease: time.Second})},
	}
	for _, change := range []struct {
		name   string
		rules  *access.Rules
		revoke bool
		want   string
	}{
		{name: "same rights", rules: hosttest.Teams(), want: "A "},
		{name: "right removed", rules: access.NewRules(nil, []access.Client{hosttest.Team("team-a")}), want: "E A denied k"},
		{name: "token removed", rules: access.NewRules(renamed.Grants, nil), want: "E A denied k"},
		{name: "new identity with a quota", rules: shortLeases.Rules(), want: "E A bad-lease k"},
		{name: "certificate revoked", rules: hosttest.Teams(), revoke: true, want: "E A cert-revoked k"},
	} {
		for _, variant := range []string{"async/before", "async/after", "quorum/before", "quorum/after"} {
			mode, when, _ := strings.Cut(variant, "/")
			hosttest.BubbleRun(t, change.name+"/"+variant, func(t *testing.T) {
				ca := hosttest.NewCA(t)
				var certificate access.Certificate
				if change.revoke {
					certificate = chained{hosttest.Certificate{Name: "team-a"}, []*x509.Certificate{ca.Sign(&x509.Certificate{}, 7), ca.Cert}}
				}
				c := openAtStandby(t, mode, certificate)
				c.standby.Options.Access, c.standby.Options.Revoked = change.rules, ca.Revoke(7)

				if when == "before" {
					c.standby.MustReload()
					c.promote()
				} else {
					c.promote()
					c.Acquire("60", "allowed")
					c.standby.MustReload()
				}
				c.Send("A 60 try k")
				c.ExpectLines(change.want)
			})
		}
	}
}

func TestExpiredCertificateEndsConnectionFromBeforePromotion(t *testing.T) {
	t.Parallel()
	for _, when := range []string{"before", "after"} {
		hosttest.BubbleRun(t, when, func(t *testing.T) {
			expiry := time.Now().Add(10 * time.Second)
			c := openAtStandby(t, "quorum", hosttest.Certificate{Name: "team-a", Until: expiry})
			if when == "after" {
				c.promote()
			}
			time.Sleep(time.Until(expiry))
			c.ExpectLines("M - ")
			if when == "before" {
				c.promote()
			}
			c.ExpectClosed()
		})
	}
}

func TestPromotionKeepsAbilitiesAndIdentity(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{"async", "quorum"} {
		hosttest.BubbleRun(t, mode, func(t *testing.T) {
			c := openAtStandby(t, mode, nil)
			abilities := c.Call("K 0 can facts details")
			c.promote()
			c.Expect("K 0 can facts details", abilities)

			c.Acquire("60", "k")
			if lock, _, _ := c.standby.Node.Lock("k"); lock.Holder.Identity != "team-a" {
				t.Errorf("got the lock %+v, want one of team-a", lock)
			}
		})
	}
}
