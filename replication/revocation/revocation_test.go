package revocation

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"slices"
	"strings"
	"testing"
	"time"
)

// authority is a test CA.
type authority struct {
	t    *testing.T
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
}

// newAuthority returns a CA signed by parent, or a self-signed CA if parent is nil.
func newAuthority(t *testing.T, name string, parent *authority) *authority {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	a := &authority{t: t, key: key}
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, IsCA: true, BasicConstraintsValid: true,
		KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	}
	if parent == nil {
		parent = &authority{t: t, cert: template, key: key}
	}
	a.cert = parent.sign(template, key)
	return a
}

func (a *authority) sign(template *x509.Certificate, key *ecdsa.PrivateKey) *x509.Certificate {
	a.t.Helper()
	template.SerialNumber, _ = rand.Int(rand.Reader, big.NewInt(1<<62))
	template.NotBefore, template.NotAfter = time.Now().Add(-time.Hour), time.Now().Add(time.Hour)
	der, err := x509.CreateCertificate(rand.Reader, template, a.cert, key.Public(), a.key)
	if err != nil {
		a.t.Fatal(err)
	}
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		a.t.Fatal(err)
	}
	return cert
}

// issue returns a certificate for a client.
func (a *authority) issue() *x509.Certificate {
	return a.sign(&x509.Certificate{Subject: pkix.Name{CommonName: "client"}}, a.key)
}

// list returns a DER list that revokes the certificates.
func (a *authority) list(change func(*x509.RevocationList), revoked ...*x509.Certificate) []byte {
	a.t.Helper()
	template := &x509.RevocationList{Number: big.NewInt(1), ThisUpdate: time.Now().Add(-time.Minute), NextUpdate: time.Now().Add(time.Hour)}
	for _, cert := range revoked {
		template.RevokedCertificateEntries = append(template.RevokedCertificateEntries, x509.RevocationListEntry{
			SerialNumber: cert.SerialNumber, RevocationTime: time.Now(),
		})
	}
	if change != nil {
		change(template)
	}
	der, err := x509.CreateRevocationList(rand.Reader, template, a.cert, a.key)
	if err != nil {
		a.t.Fatal(err)
	}
	return der
}

func poolOf(authorities ...*authority) *x509.CertPool {
	pool := x509.NewCertPool()
	for _, a := range authorities {
		pool.AddCert(a.cert)
	}
	return pool
}

func inPEM(kind string, der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})
}

func listsOf(t *testing.T, trusted *x509.CertPool, files ...[]byte) *Lists {
	t.Helper()
	var parsed []*File
	for _, data := range files {
		f, err := Parse("list.pem", data)
		if err != nil {
			t.Fatal(err)
		}
		parsed = append(parsed, f)
	}
	lists, err := New(parsed, []*x509.CertPool{x509.NewCertPool(), trusted})
	if err != nil {
		t.Fatal(err)
	}
	return lists
}

type chains = [][]*x509.Certificate

func TestListRevokesOnlyItsAuthoritysCertificates(t *testing.T) {
	t.Parallel()
	ca, other, namesake := newAuthority(t, "CA", nil), newAuthority(t, "Other CA", nil), newAuthority(t, "CA", nil)
	revoked, good := ca.issue(), ca.issue()
	foreign := namesake.sign(&x509.Certificate{}, namesake.key)
	foreign.SerialNumber = revoked.SerialNumber
	for name, data := range map[string][]byte{
		"DER":                ca.list(nil, revoked),
		"PEM":                inPEM("X509 CRL", ca.list(nil, revoked)),
		"byte order mark":    slices.Concat([]byte("\ufeff"), inPEM("X509 CRL", ca.list(nil, revoked))),
		"several lists, DER": slices.Concat(other.list(nil), ca.list(nil, revoked)),
		"several lists, PEM": slices.Concat(inPEM("X509 CRL", other.list(nil)), []byte("some text\n"), inPEM("X509 CRL", ca.list(nil, revoked))),
	} {
		lists := listsOf(t, poolOf(ca, other), data)
		if lists.Revoked(chains{{revoked, ca.cert}}) != revoked {
			t.Errorf("%s: a revoked certificate was accepted", name)
		}
		if lists.Revoked(chains{{good, ca.cert}}) != nil || lists.Revoked(nil) != nil {
			t.Errorf("%s: a valid certificate or an empty chain was reported as revoked", name)
		}
		if lists.Revoked(chains{{foreign, namesake.cert}}) != nil {
			t.Errorf("%s: the list revoked a certificate from another authority with the same name", name)
		}
	}
	if (*Lists)(nil).Revoked(chains{{revoked, ca.cert}}) != nil {
		t.Error("without lists a certificate is revoked")
	}
}

// A root revokes an intermediate authority whose key was stolen. That must also work if both are in
// the trust pool, so that the chain ends at the intermediate.
func TestRevokedIntermediateRevokesItsClients(t *testing.T) {
	t.Parallel()
	root := newAuthority(t, "Root", nil)
	intermediate := newAuthority(t, "Between", root)
	client := intermediate.issue()
	lists := listsOf(t, poolOf(root), root.list(nil, intermediate.cert))
	for _, c := range []chains{{{client, intermediate.cert, root.cert}}, {{client, intermediate.cert}}, {{client, intermediate.cert}, {client, intermediate.cert, root.cert}}} {
		if lists.Revoked(c) != intermediate.cert {
			t.Errorf("a chain of %d certificates was accepted, want it revoked", len(c[0]))
		}
	}
	again := *intermediate
	again.cert = root.sign(&x509.Certificate{Subject: intermediate.cert.Subject, IsCA: true, BasicConstraintsValid: true}, intermediate.key)
	if lists.Revoked(chains{{client, intermediate.cert, root.cert}, {client, again.cert, root.cert}}) != nil {
		t.Error("the certificate was rejected although one of its chains is valid")
	}
}

func TestIntermediateListNeedsItsCertificate(t *testing.T) {
	t.Parallel()
	root := newAuthority(t, "Root", nil)
	intermediate := newAuthority(t, "Between", root)
	client := intermediate.issue()
	list := inPEM("X509 CRL", intermediate.list(nil, client))
	f, err := Parse("list.pem", list)
	if err != nil {
		t.Fatal(err)
	}
	if _, err = New([]*File{f}, []*x509.CertPool{poolOf(root)}); err == nil || !strings.Contains(err.Error(), "names list.pem, whose list from 'CN=Between'") {
		t.Errorf("got %v, want an error that names the file and the unknown authority", err)
	}
	lists := listsOf(t, poolOf(root), slices.Concat(list, inPEM("CERTIFICATE", intermediate.cert.Raw)))
	if lists.Revoked(chains{{client, intermediate.cert, root.cert}}) != client {
		t.Error("a revoked certificate was accepted")
	}
}

func TestUntrustedListIsRejected(t *testing.T) {
	t.Parallel()
	ca, namesake := newAuthority(t, "CA", nil), newAuthority(t, "CA", nil)
	f, err := Parse("list.pem", namesake.list(nil))
	if err != nil {
		t.Fatal(err)
	}
	for want, pools := range map[string][]*x509.CertPool{
		"provide the list of an authority that issues client certificates": {poolOf(ca)},
		"add client_auth with a trust_pool to one":                         nil,
	} {
		if _, err := New([]*File{f}, pools); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
}

func TestInvalidFilesAreRejected(t *testing.T) {
	t.Parallel()
	ca := newAuthority(t, "CA", nil)
	whole := inPEM("X509 CRL", ca.list(nil, ca.issue()))
	with := func(id []int) func(*x509.RevocationList) {
		return func(template *x509.RevocationList) {
			extension := pkix.Extension{Id: id, Critical: true, Value: []byte{2, 1, 1}}
			if slices.Equal(id, deltaIndicator) {
				template.ExtraExtensions = append(template.ExtraExtensions, extension)
			} else {
				template.RevokedCertificateEntries[0].ExtraExtensions = []pkix.Extension{extension}
			}
		}
	}
	for want, data := range map[string][]byte{
		"has no certificate revocation list; provide one in PEM or DER": []byte("nothing"),
		"has no certificate revocation list; provide":                   inPEM("CERTIFICATE", ca.cert.Raw),
		"is truncated or damaged":                                       slices.Concat(whole, whole[:len(whole)/2]),
		"has a delta list":                                              ca.list(with(deltaIndicator)),
		"has an indirect list from 'CN=CA'":                             ca.list(with(certificateIssuer), ca.issue()),
		"has no certificate revocation":                                 {},
	} {
		if _, err := Parse("list.pem", data); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
}

func TestDigestAuthoritiesAndOverdue(t *testing.T) {
	t.Parallel()
	ca, other := newAuthority(t, "CA", nil), newAuthority(t, "Other CA", nil)
	cert := ca.issue()
	late := ca.list(func(l *x509.RevocationList) { l.NextUpdate = l.ThisUpdate.Add(time.Second) }, cert)
	one, two := listsOf(t, poolOf(ca, other), late, other.list(nil)), listsOf(t, poolOf(ca, other), other.list(nil), ca.list(nil, cert, cert))
	if one.Digest() != two.Digest() || one.Authorities() != two.Authorities() || one.Authorities() != "CN=CA and CN=Other CA" {
		t.Errorf("equivalent lists give %s (%s) and %s (%s), want them equal", one.Digest(), one.Authorities(), two.Digest(), two.Authorities())
	}
	if fewer := listsOf(t, poolOf(ca), ca.list(nil)); fewer.Digest() == one.Digest() {
		t.Errorf("different lists have the same digest %s", fewer.Digest())
	}
	if overdue := one.Overdue(time.Now()); len(overdue) != 1 || overdue[0].Authority != "CN=CA" || two.Overdue(time.Now()) != nil {
		t.Errorf("got the overdue lists %v and %v, want CN=CA and none", overdue, two.Overdue(time.Now()))
	}
}

func FuzzParse(f *testing.F) {
	f.Add([]byte("-----BEGIN X509 CRL-----\nMAA=\n-----END X509 CRL-----\n"))
	f.Add([]byte{0x30, 0})
	f.Fuzz(func(t *testing.T, data []byte) {
		if file, err := Parse("list.pem", bytes.Clone(data)); err == nil && len(file.lists) == 0 {
			t.Error("Parse accepted a file without a list")
		}
	})
}
