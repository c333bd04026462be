//go:build linux

package chaos

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/test/clustertest"
)

// authority signs the certificates of a cluster and its clients.
type authority struct {
	tb   testing.TB
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
}

func newAuthority(tb testing.TB) *authority {
	tb.Helper()
	a := &authority{tb: tb}
	a.cert, a.key = a.sign(&x509.Certificate{IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign})
	return a
}

// sign makes a key and a certificate for it; the authority's own if it has none yet.
func (a *authority) sign(c *x509.Certificate) (*x509.Certificate, *ecdsa.PrivateKey) {
	a.tb.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		a.tb.Fatal(err)
	}
	c.SerialNumber, _ = rand.Int(rand.Reader, big.NewInt(1<<62))
	c.Subject = pkix.Name{CommonName: "chaos " + c.SerialNumber.String()}
	c.NotBefore, c.NotAfter = time.Now().Add(-time.Hour), time.Now().Add(24*time.Hour)
	parent, signer := a.cert, a.key
	if parent == nil {
		parent, signer = c, key
	}
	der, err := x509.CreateCertificate(rand.Reader, c, parent, key.Public(), signer)
	if err != nil {
		a.tb.Fatal(err)
	}
	if c, err = x509.ParseCertificate(der); err != nil {
		a.tb.Fatal(err)
	}
	return c, key
}

func (a *authority) issue(ip net.IP) (*x509.Certificate, *ecdsa.PrivateKey) {
	a.tb.Helper()
	return a.sign(&x509.Certificate{
		IPAddresses: []net.IP{ip}, KeyUsage: x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	})
}

// clientConfig is what clients speak TLS with.
func clientConfig(trusted []*authority) *tls.Config {
	cert, key := trusted[0].issue(net.IPv4(127, 0, 0, 1))
	config := &tls.Config{
		RootCAs:      x509.NewCertPool(),
		Certificates: []tls.Certificate{{Certificate: [][]byte{cert.Raw}, PrivateKey: key}},
	}
	for _, a := range trusted {
		config.RootCAs.AddCert(a.cert)
	}
	return config
}

// certify writes another certificate for a node, and its key.
func (a *authority) certify(n *clustertest.Node) {
	a.tb.Helper()
	cert, key := a.issue(net.ParseIP(hostname(n)))
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		a.tb.Fatal(err)
	}
	a.write(n, "cert.pem", "CERTIFICATE", cert.Raw)
	a.write(n, "key.pem", "PRIVATE KEY", der)
}

func (a *authority) write(n *clustertest.Node, name, kind string, ders ...[]byte) {
	a.tb.Helper()
	var text []byte
	for _, der := range ders {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})...)
	}
	if err := os.WriteFile(filepath.Join(n.Dir(), name), text, 0o600); err != nil {
		a.tb.Fatal(err)
	}
}

// secure makes clients and peers speak TLS with a node, both with certificates. What is
// needed for that is beside its configuration.
func secure(n *clustertest.Node, usual string) string {
	file := func(name string) string { return filepath.Join(n.Dir(), name) }
	return strings.NewReplacer(
		"{\n\tadmin", `{
	auto_https disable_redirects
	log {
		exclude admin admin.api http http.log tls tls.cache tls.cache.maintenance
	}
	admin`,
		"insecure_peers", fmt.Sprintf(`peer_tls {
			trust_pool file %s
			client_auth %s %s
		}`, file("trusted.pem"), file("cert.pem"), file("key.pem")),
		"route {\n\t\t\t\tlock\n", fmt.Sprintf(`route {
				lock_guard
				tls {
					connection_policy {
						client_auth {
							mode require_and_verify
							trust_pool file %s
						}
					}
				}
				lock
`, file("trusted.pem")),
	).Replace(usual) + fmt.Sprintf("https://%s:7443 {\n\tbind %[1]s\n\ttls %s %s\n}\n", hostname(n), file("cert.pem"), file("key.pem"))
}

func hostname(n *clustertest.Node) string {
	host, _, _ := net.SplitHostPort(n.Addr)
	return host
}
