package setup

import (
	"cmp"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"net"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire/input"
)

const (
	caFile    = "ca/ca.pem"
	caKeyFile = "ca/ca-key.pem"

	day             = 24 * time.Hour
	caValidity      = 3650 * day
	defaultValidity = 365 * day
	// clockMargin backdates certificates, for machines whose clocks are behind.
	clockMargin = day
)

// authority is the cluster's CA.
type authority struct {
	pair tls.Certificate
	// text is the PEM file that nodes and clients trust.
	text string
}

// createAuthority writes a new CA, unless the folder has the user's own.
func createAuthority(f *folder) error {
	if f.has(caFile) || f.has(caKeyFile) {
		return nil
	}
	key, err := createKey(f, caKeyFile)
	if err != nil {
		return err
	}

	now := time.Now()
	cert := &x509.Certificate{
		// Clients look a CA up by its name, so two clusters must not share one.
		Subject:   pkix.Name{CommonName: "caddylock CA " + rand.Text()[:8]},
		NotBefore: now.Add(-clockMargin),
		NotAfter:  now.Add(caValidity),
		KeyUsage:  x509.KeyUsageCertSign | x509.KeyUsageCRLSign,

		BasicConstraintsValid: true,
		IsCA:                  true,
		MaxPathLenZero:        true,
	}
	der, err := x509.CreateCertificate(rand.Reader, cert, cert, key.Public(), key)
	if err != nil {
		return fmt.Errorf("creating the CA: %w", err)
	}
	f.write(caFile, encodePEM("CERTIFICATE", der))
	return nil
}

func readAuthority(f *folder) (*authority, error) {
	pair, err := readPair(f, caFile, caKeyFile)
	switch {
	case err != nil:
		return nil, err
	case !pair.Leaf.IsCA:
		return nil, fmt.Errorf("%s is not the certificate of a CA", f.path(caFile))
	case time.Now().After(pair.Leaf.NotAfter):
		return nil, fmt.Errorf("the CA in %s expired on %s; move the cluster to a new one", f.path(caFile), formatDay(pair.Leaf.NotAfter))
	}

	// The file itself is not passed on, because it may hold the key too.
	ca := &authority{pair: pair}
	for _, der := range pair.Certificate {
		ca.text += encodePEM("CERTIFICATE", der)
	}
	return ca, nil
}

// end returns when a certificate that is issued now expires. validity is 0 for the default.
func (ca *authority) end(validity time.Duration) time.Time {
	end := time.Now().Add(cmp.Or(validity, defaultValidity))
	if end.After(ca.pair.Leaf.NotAfter) {
		return ca.pair.Leaf.NotAfter
	}
	return end
}

// endText tells the user when new certificates expire.
func (ca *authority) endText(validity time.Duration) string {
	end := ca.end(validity)
	if end.Equal(ca.pair.Leaf.NotAfter) {
		return "The certificates last until " + formatDay(end) + ", when the CA expires. Move to a new CA before then.\n"
	}
	return "The certificates last until " + formatDay(end) + ". 'caddylock renew-certs' renews them.\n"
}

// issue writes a node's certificate for a key.
func (ca *authority) issue(f *folder, n node, key crypto.PublicKey, validity time.Duration) error {
	const maxCommonName = 64
	cert := &x509.Certificate{
		Subject:     pkix.Name{CommonName: n.host[:min(len(n.host), maxCommonName)]},
		NotBefore:   time.Now().Add(-clockMargin),
		NotAfter:    ca.end(validity),
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},

		BasicConstraintsValid: true,
	}
	if ip := net.ParseIP(n.host); ip != nil {
		cert.IPAddresses = []net.IP{ip}
	} else {
		cert.DNSNames = []string{n.host}
	}

	der, err := x509.CreateCertificate(rand.Reader, cert, ca.pair.Leaf, key, ca.pair.PrivateKey)
	if err != nil {
		return fmt.Errorf("issuing the certificate of %s: %w", n.host, err)
	}
	f.write(n.file(certFile), encodePEM("CERTIFICATE", der))
	return nil
}

// createKey writes a new private key.
func createKey(f *folder, name string) (*ecdsa.PrivateKey, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, fmt.Errorf("generating a key: %w", err)
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, fmt.Errorf("encoding a key: %w", err)
	}
	f.write(name, encodePEM("PRIVATE KEY", der))
	return key, nil
}

func readPair(f *folder, certName, keyName string) (pair tls.Certificate, err error) {
	cert, err := f.read(certName)
	if err != nil {
		return pair, err
	}
	key, err := f.read(keyName)
	if err != nil {
		return pair, err
	}
	pair, err = tls.X509KeyPair(input.DecodePEM([]byte(cert)), input.DecodePEM([]byte(key)))
	if err != nil {
		return pair, fmt.Errorf("reading %s with the key %s: %w", f.path(certName), f.path(keyName), err)
	}
	return pair, nil
}

func encodePEM(kind string, der []byte) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
}

func formatDay(t time.Time) string { return t.UTC().Format(time.DateOnly) }
