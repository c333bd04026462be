package main

import (
	"crypto/tls"
	"path/filepath"

	"github.com/caddylock/caddylock/test/testca"
)

// certificate is the servers' TLS certificate for 127.0.0.1.
type certificate struct {
	certFile, keyFile string
	// clientConfig trusts the certificate.
	clientConfig *tls.Config
}

func newCertificate(dir string) (*certificate, error) {
	ca := testca.New()
	c := &certificate{
		certFile:     filepath.Join(dir, "cert.pem"),
		keyFile:      filepath.Join(dir, "key.pem"),
		clientConfig: &tls.Config{RootCAs: testca.Pool(ca), MinVersion: tls.VersionTLS13},
	}
	return c, ca.IssueFiles("127.0.0.1", c.certFile, c.keyFile)
}
