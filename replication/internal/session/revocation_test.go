package session_test

import (
	"crypto/x509"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/access"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/test/nodetest"
)

// chained is a certificate with its chain.
type chained struct {
	hosttest.Certificate
	chain []*x509.Certificate
}

func (c chained) Chains() [][]*x509.Certificate { return [][]*x509.Certificate{c.chain} }

// connectWithSerial connects with a certificate signed by a.
func connectWithSerial(h *hosttest.Host, a *hosttest.CA, serial int64) *hosttest.AsyncCaller {
	chain := []*x509.Certificate{a.Sign(&x509.Certificate{}, serial), a.Cert}
	return h.ConnectWithCertificate(chained{hosttest.Certificate{Name: "backup"}, chain})
}

// A revocation applies from the next request, with or without access rules. It removes the client's
// waiters, but its locks last until their leases expire.
func TestRevokedCertificateIsDeniedEverything(t *testing.T) {
	t.Parallel()
	for name, rules := range map[string]*access.Rules{"without rules": nil, "with rules": hosttest.OfficeRules()} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			hosttest.Bubble(t, func(t *testing.T) {
				ca := hosttest.NewCA(t)
				h := hosttest.NewHost(t)
				h.Options.Access = rules
				h.Start()
				thief, good := connectWithSerial(h, ca, 7), connectWithSerial(h, ca, 8)
				thief.Send("A 10 0 backup/held", "A 10 0 backup/held")
				token := nodetest.TokenOf(t, thief.Take()[0])
				h.Node.SetRevoked(ca.Revoke(7))
				synctest.Wait()
				if got := thief.Take(); !slices.Equal(got, []string{"E A cert-revoked backup/held"}) {
					t.Errorf("waiter: got %q, want cert-revoked", got)
				}
				thief.Send("A 60 0 backup/other\nR " + token + " backup/held\nK " + token + " 60 backup/held\nQ backup/held\nP\nC 1 x")
				want := []string{
					"E A cert-revoked backup/other", "E R cert-revoked backup/held", "E K cert-revoked backup/held",
					"E Q cert-revoked backup/held", "P", "E C need-hello 1 x",
				}
				if got := thief.Take(); !slices.Equal(got, want) {
					t.Errorf("got %q, want every request but P rejected", got)
				}
				again := connectWithSerial(h, ca, 7)
				again.Write("H anna............ 1\nA 60 0 backup/other\n")
				good.Send("A 60 0 backup/held")
				if got := again.Take(); !slices.Equal(got, []string{"E H cert-revoked -", "E A need-hello backup/other"}) {
					t.Errorf("new connection: got %q, want cert-revoked and need-hello", got)
				}
				if got := good.Take(); got != nil {
					t.Errorf("other client during the lease: got %q, want no reply", got)
				}
				time.Sleep(10 * time.Second)
				synctest.Wait()
				if got := good.Take(); len(got) != 1 || !strings.HasPrefix(got[0], "A ") {
					t.Errorf("other client after the lease: got %q, want a grant", got)
				}
				denials := h.Node.Denials()
				if len(denials) == 0 || slices.ContainsFunc(denials, func(d replication.Denial) bool { return d.Reason != replication.DeniedCertificate }) {
					t.Errorf("got denials %+v, want only revoked certificates", denials)
				}
				if fields := h.Logs.FilterMessage("access denied").All()[0].ContextMap(); fields["certificate"] != "serial=07 of CN=Test CA" {
					t.Errorf("got fields %v, want the serial number and the issuer", fields)
				}
				h.Check()
			})
		})
	}
}

func TestRevokedCertificateCannotRetireItsOwnJob(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		ca, h := hosttest.NewCA(t), hosttest.HostWithRules(t, hosttest.OfficeRules())
		c := connectWithSerial(h, ca, 7).Send("Q+monitor=10 backup/db")
		time.Sleep(time.Second) // The reply waits for the storage.
		c.Expect(t, "Q 0 0 0 backup/db")

		h.Node.SetRevoked(ca.Revoke(7))
		c.Send("Q+monitor=off backup/db").Expect(t, "E Q cert-revoked backup/db")
		if got := h.Node.Stats().Monitored; len(got) != 1 {
			t.Errorf("got the jobs %+v, want backup/db", got)
		}
	})
}

// A CA can lift a certificate hold.
func TestReinstatedCertificateIsAccepted(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		ca := hosttest.NewCA(t)
		h := hosttest.NewHost(t)
		h.Options.Revoked = ca.Revoke(7)
		h.Start()
		c := connectWithSerial(h, ca, 7)
		c.Send("A 60 try k")
		h.Node.SetRevoked(ca.Revoke())
		c.Send("A 60 try k")
		if got := c.Take(); len(got) != 2 || got[0] != "E A cert-revoked k" || nodetest.TokenOf(t, got[1]) == "" {
			t.Errorf("got %q, want cert-revoked, then a grant", got)
		}
	})
}

func TestCertificateRevokedDuringFailedHandoffGetsNoGrant(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		ca, h := hosttest.NewCA(t), hosttest.PatientHost(t)
		standby, holder := hosttest.WithStandbys(t, h, hosttest.PeerAddr)[0], h.ConnectAsync()
		release := holder.Acquire(t, "30", "k")
		thief, good := connectWithSerial(h, ca, 7).Send("A 30 0 k"), connectWithSerial(h, ca, 8).Send("A 30 0 k")
		h.BeginHandoff()
		h.Node.SetRevoked(ca.Revoke(7))
		holder.Send(release)
		standby.Disconnect()
		thief.Expect(t, "E A cert-revoked k")
		good.Expect(t, "A ")
	})
}
