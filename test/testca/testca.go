// Package testca is a certificate authority for tests and benchmarks that run nodes with TLS.
package testca

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"math/big"
	"net"
	"net/netip"
	"os"
	"time"
)

// CA issues certificates that are valid for a day, for both servers and clients.
type CA struct {
	root tls.Certificate
	// expired reports whether the certificates that it issues have already expired.
	expired bool
}

// New returns a CA with a new key.
func New() *CA { return &CA{root: sign(caTemplate(), nil)} }

// Intermediate returns a CA that ca has signed. Its certificates come without a chain.
func (ca *CA) Intermediate() *CA { return &CA{root: sign(caTemplate(), ca)} }

// Expired returns the same CA, but the certificates that it issues expired a minute ago.
func (ca *CA) Expired() *CA { return &CA{root: ca.root, expired: true} }

func caTemplate() *x509.Certificate {
	return &x509.Certificate{IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign}
}

// Issue returns a new certificate for an IP address or a host name.
func (ca *CA) Issue(host string) tls.Certificate {
	template := &x509.Certificate{
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	if ip, err := netip.ParseAddr(host); err == nil {
		template.IPAddresses = []net.IP{ip.AsSlice()}
	} else {
		template.DNSNames = []string{host}
	}
	return sign(template, ca)
}

// IssueFiles writes a new certificate for an IP address, and its key, as PEM files.
func (ca *CA) IssueFiles(ip, certFile, keyFile string) error {
	cert := ca.Issue(ip)
	key := must(x509.MarshalPKCS8PrivateKey(cert.PrivateKey))
	return errors.Join(
		os.WriteFile(certFile, encode("CERTIFICATE", cert.Leaf.Raw), 0o600),
		os.WriteFile(keyFile, encode("PRIVATE KEY", key), 0o600))
}

// Revoke returns a revocation list of the certificates, in PEM.
func (ca *CA) Revoke(certs ...tls.Certificate) []byte {
	list := &x509.RevocationList{Number: big.NewInt(1), ThisUpdate: time.Now().Add(-time.Hour), NextUpdate: ca.root.Leaf.NotAfter}
	for _, cert := range certs {
		entry := x509.RevocationListEntry{SerialNumber: cert.Leaf.SerialNumber, RevocationTime: list.ThisUpdate}
		list.RevokedCertificateEntries = append(list.RevokedCertificateEntries, entry)
	}
	return encode("X509 CRL", must(x509.CreateRevocationList(rand.Reader, list, ca.root.Leaf, ca.root.PrivateKey.(*ecdsa.PrivateKey))))
}

// Pool returns a pool that trusts the CAs.
func Pool(cas ...*CA) *x509.CertPool {
	pool := x509.NewCertPool()
	for _, ca := range cas {
		pool.AddCert(ca.root.Leaf)
	}
	return pool
}

// WriteRoots writes the certificates of the CAs to one PEM file.
func WriteRoots(file string, cas ...*CA) error {
	var text []byte
	for _, ca := range cas {
		text = append(text, encode("CERTIFICATE", ca.root.Leaf.Raw)...)
	}
	return os.WriteFile(file, text, 0o600)
}

// sign creates a key and its certificate, which is self-signed if issuer is nil.
func sign(template *x509.Certificate, issuer *CA) tls.Certificate {
	key := must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	template.Subject = pkix.Name{CommonName: "test " + rand.Text()}
	template.NotBefore, template.NotAfter = time.Now().Add(-time.Hour), time.Now().Add(24*time.Hour)
	parent := tls.Certificate{Leaf: template, PrivateKey: key}
	if issuer != nil {
		parent = issuer.root
	}
	if issuer != nil && issuer.expired {
		template.NotAfter = time.Now().Add(-time.Minute)
	}
	der := must(x509.CreateCertificate(rand.Reader, template, parent.Leaf, key.Public(), parent.PrivateKey))
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: must(x509.ParseCertificate(der))}
}

func encode(kind string, der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})
}

// must is for calls that only a bug in this package can make fail.
func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
