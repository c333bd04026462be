package replication

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"math/big"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/replication/access"
	"github.com/caddylock/caddylock/replication/revocation"
	"github.com/caddylock/caddylock/test/nodetest"
)

// testCA signs certificates and revocation lists.
type testCA struct {
	tb   testing.TB
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
}

func newTestCA(tb testing.TB) *testCA {
	tb.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		tb.Fatal(err)
	}
	a := &testCA{tb, &x509.Certificate{
		Subject: pkix.Name{CommonName: "Test CA"}, IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	}, key}
	a.cert = a.sign(a.cert, 1)
	return a
}

func (a *testCA) sign(template *x509.Certificate, serial int64) *x509.Certificate {
	a.tb.Helper()
	template.SerialNumber = big.NewInt(serial)
	template.NotBefore, template.NotAfter = time.Now().Add(-time.Hour), time.Now().Add(24*time.Hour)
	der, err := x509.CreateCertificate(rand.Reader, template, a.cert, a.key.Public(), a.key)
	if err != nil {
		a.tb.Fatal(err)
	}
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		a.tb.Fatal(err)
	}
	return cert
}

// revoke returns revocation lists that contain the given serial numbers.
func (a *testCA) revoke(serials ...int64) *revocation.Lists {
	a.tb.Helper()
	template := &x509.RevocationList{Number: big.NewInt(1), ThisUpdate: time.Now(), NextUpdate: time.Now().Add(time.Hour)}
	for _, serial := range serials {
		template.RevokedCertificateEntries = append(template.RevokedCertificateEntries, x509.RevocationListEntry{
			SerialNumber: big.NewInt(serial), RevocationTime: time.Now(),
		})
	}
	der, err := x509.CreateRevocationList(rand.Reader, template, a.cert, a.key)
	if err != nil {
		a.tb.Fatal(err)
	}
	file, err := revocation.Parse("list", der)
	if err != nil {
		a.tb.Fatal(err)
	}
	pool := x509.NewCertPool()
	pool.AddCert(a.cert)
	lists, err := revocation.New([]*revocation.File{file}, []*x509.CertPool{pool})
	if err != nil {
		a.tb.Fatal(err)
	}
	return lists
}

// chained is a certificate with its chain.
type chained struct {
	certificate
	chain []*x509.Certificate
}

func (c chained) Chains() [][]*x509.Certificate { return [][]*x509.Certificate{c.chain} }

// connectWithSerial connects with a certificate signed by a.
func (h *host) connectWithSerial(a *testCA, serial int64) *asyncCaller {
	chain := []*x509.Certificate{a.sign(&x509.Certificate{}, serial), a.cert}
	return h.connectWithCertificate(chained{certificate{name: "backup"}, chain})
}

// A revocation applies from the next request, with or without access rules. It removes the client's
// waiters, but its locks last until their leases expire.
func TestRevokedCertificateIsDeniedEverything(t *testing.T) {
	t.Parallel()
	for name, rules := range map[string]*access.Rules{"without rules": nil, "with rules": officeRules()} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bubble(t, func(t *testing.T) {
				ca := newTestCA(t)
				h := newHost(t)
				h.options.Access = rules
				h.start()
				thief, good := h.connectWithSerial(ca, 7), h.connectWithSerial(ca, 8)
				thief.send("A 10 0 backup/held", "A 10 0 backup/held")
				token := nodetest.TokenOf(t, thief.take()[0])
				h.node.SetRevoked(ca.revoke(7))
				synctest.Wait()
				if got := thief.take(); !slices.Equal(got, []string{"E A cert-revoked backup/held"}) {
					t.Errorf("waiter: got %q, want cert-revoked", got)
				}
				thief.send("A 60 0 backup/other\nR " + token + " backup/held\nK " + token + " 60 backup/held\nQ backup/held\nP\nC 1 x")
				want := []string{
					"E A cert-revoked backup/other", "E R cert-revoked backup/held", "E K cert-revoked backup/held",
					"E Q cert-revoked backup/held", "P", "E C need-hello 1 x",
				}
				if got := thief.take(); !slices.Equal(got, want) {
					t.Errorf("got %q, want every request but P rejected", got)
				}
				again := h.connectWithSerial(ca, 7)
				again.write("H anna............ 1\nA 60 0 backup/other\n")
				good.send("A 60 0 backup/held")
				if got := again.take(); !slices.Equal(got, []string{"E H cert-revoked -", "E A need-hello backup/other"}) {
					t.Errorf("new connection: got %q, want cert-revoked and need-hello", got)
				}
				if got := good.take(); got != nil {
					t.Errorf("other client during the lease: got %q, want no reply", got)
				}
				time.Sleep(10 * time.Second)
				synctest.Wait()
				if got := good.take(); len(got) != 1 || !strings.HasPrefix(got[0], "A ") {
					t.Errorf("other client after the lease: got %q, want a grant", got)
				}
				denials := h.node.Denials()
				if len(denials) == 0 || slices.ContainsFunc(denials, func(d Denial) bool { return d.Reason != DeniedCertificate }) {
					t.Errorf("got denials %+v, want only revoked certificates", denials)
				}
				if fields := h.logs.FilterMessage("access denied").All()[0].ContextMap(); fields["certificate"] != "serial=07 of CN=Test CA" {
					t.Errorf("got fields %v, want the serial number and the issuer", fields)
				}
				h.check()
			})
		})
	}
}

// A CA can lift a certificate hold.
func TestReinstatedCertificateIsAccepted(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		ca := newTestCA(t)
		h := newHost(t)
		h.options.Revoked = ca.revoke(7)
		h.start()
		c := h.connectWithSerial(ca, 7)
		c.send("A 60 try k")
		h.node.SetRevoked(ca.revoke())
		c.send("A 60 try k")
		if got := c.take(); len(got) != 2 || got[0] != "E A cert-revoked k" || nodetest.TokenOf(t, got[1]) == "" {
			t.Errorf("got %q, want cert-revoked, then a grant", got)
		}
	})
}

func TestCertificateRevokedDuringFailedHandoffGetsNoGrant(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		ca, h := newTestCA(t), patientHost(t)
		standby, holder := withStandbys(t, h, peerAddr)[0], h.connectAsync()
		release := holder.acquire(t, "30", "k")
		thief, good := h.connectWithSerial(ca, 7).send("A 30 0 k"), h.connectWithSerial(ca, 8).send("A 30 0 k")
		h.beginHandoff()
		h.node.SetRevoked(ca.revoke(7))
		holder.send(release)
		standby.disconnect()
		thief.expect(t, "E A cert-revoked k")
		good.expect(t, "A ")
	})
}
