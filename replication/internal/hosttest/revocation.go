package hosttest

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"math/big"
	"testing"
	"time"

	"github.com/caddylock/caddylock/replication/revocation"
)

// CA signs certificates and revocation lists.
type CA struct {
	tb   testing.TB
	Cert *x509.Certificate
	key  *ecdsa.PrivateKey
}

func NewCA(tb testing.TB) *CA {
	tb.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		tb.Fatal(err)
	}
	a := &CA{tb, &x509.Certificate{
		Subject: pkix.Name{CommonName: "Test CA"}, IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	}, key}
	a.Cert = a.Sign(a.Cert, 1)
	return a
}

func (a *CA) Sign(template *x509.Certificate, serial int64) *x509.Certificate {
	a.tb.Helper()
	template.SerialNumber = big.NewInt(serial)
	template.NotBefore, template.NotAfter = time.Now().Add(-time.Hour), time.Now().Add(24*time.Hour)
	der, err := x509.CreateCertificate(rand.Reader, template, a.Cert, a.key.Public(), a.key)
	if err != nil {
		a.tb.Fatal(err)
	}
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		a.tb.Fatal(err)
	}
	return cert
}

// Revoke returns revocation lists that contain the given serial numbers.
func (a *CA) Revoke(serials ...int64) *revocation.Lists {
	a.tb.Helper()
	template := &x509.RevocationList{Number: big.NewInt(1), ThisUpdate: time.Now(), NextUpdate: time.Now().Add(time.Hour)}
	for _, serial := range serials {
		template.RevokedCertificateEntries = append(template.RevokedCertificateEntries, x509.RevocationListEntry{
			SerialNumber: big.NewInt(serial), RevocationTime: time.Now(),
		})
	}
	der, err := x509.CreateRevocationList(rand.Reader, template, a.Cert, a.key)
	if err != nil {
		a.tb.Fatal(err)
	}
	file, err := revocation.Parse("list", der)
	if err != nil {
		a.tb.Fatal(err)
	}
	pool := x509.NewCertPool()
	pool.AddCert(a.Cert)
	lists, err := revocation.New([]*revocation.File{file}, []*x509.CertPool{pool})
	if err != nil {
		a.tb.Fatal(err)
	}
	return lists
}
