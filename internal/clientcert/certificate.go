package clientcert

import (
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"slices"
	"strings"
	"time"

	"github.com/caddylock/caddylock/replication/access"
)

// certificate is the certificate that a client or an operator presented in a TLS handshake.
type certificate struct {
	leaf *x509.Certificate
	// chains lead to CAs that the listener trusts. It is empty if leaf was not verified.
	chains [][]*x509.Certificate
}

// FromTLS returns the client's certificate, or nil if state is nil or the client presented none.
func FromTLS(state *tls.ConnectionState) access.Certificate {
	if state == nil || len(state.PeerCertificates) == 0 {
		return nil
	}
	return &certificate{state.PeerCertificates[0], state.VerifiedChains}
}

// Current is like [FromTLS], but also returns nil if the certificate has expired. A connection can outlast its certificate.
func Current(state *tls.ConnectionState) access.Certificate {
	certificate := FromTLS(state)
	if certificate == nil {
		return nil
	}
	if end := certificate.Expires(); !end.IsZero() && !time.Now().Before(end) {
		return nil
	}
	return certificate
}

// verified reports whether a CA that the listener trusts signed the certificate.
func (c *certificate) verified() bool { return len(c.chains) > 0 }

// Chains lets revocation lists apply to the certificate.
func (c *certificate) Chains() [][]*x509.Certificate { return c.chains }

// Has implements [access.Certificate].
func (c *certificate) Has(f access.Field) bool {
	if !c.verified() && !IsHash(f.Name) {
		return false
	}
	matches := func(value string) bool { return value == f.Value }
	if strings.HasPrefix(f.Name, "san.dns_names") {
		matches = func(value string) bool { return strings.EqualFold(value, f.Value) }
	}
	return slices.ContainsFunc(fieldValues(c.leaf, f.Name), matches)
}

func hexSum(data []byte) string {
	sum := sha256.Sum256(data)
	return hex.EncodeToString(sum[:])
}

// Expires implements [access.Certificate]. An unverified certificate never expires, because the
// handshake does not check its validity period either.
func (c *certificate) Expires() time.Time {
	if !c.verified() {
		return time.Time{}
	}
	return c.leaf.NotAfter
}
