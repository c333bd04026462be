// Package revocation checks certificates against certificate revocation lists. It does no I/O:
// callers supply the files, the trusted authorities and the chains that TLS has verified.
//
// # Vocabulary
//
//   - list: a certificate revocation list (CRL), the signed serial numbers of revoked certificates.
//   - authority: the CA that signed a list or a certificate.
//   - chain: a certificate followed by its authorities, up to a trusted one.
package revocation

import (
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Lists is an immutable set of verified lists, safe for concurrent use. A nil Lists is empty.
type Lists struct {
	all []list
	// byIssuer maps an authority's raw name to indexes in all.
	byIssuer map[string][]int
	digest   string
	// revoked is the number of revoked certificates.
	revoked int
}

// list is a revocation list with a verified signature.
type list struct {
	authority  *x509.Certificate
	serials    map[string]struct{}
	nextUpdate time.Time
}

// Overdue describes a list that is past its next update.
type Overdue struct {
	Authority string
	Since     time.Time
}

// New verifies the lists in files against the authorities that are trusted for client certificates.
// An error names the file, and continues a sentence that begins with "crl_file".
func New(files []*File, trusted []*x509.CertPool) (*Lists, error) {
	l := &Lists{byIssuer: make(map[string][]int)}
	var revoked []string
	for _, f := range files {
		for _, parsed := range f.lists {
			authority := authorityOf(parsed, f.intermediates, trusted)
			if authority == nil {
				return nil, unknownAuthority(f.Name, parsed, trusted)
			}
			verified := list{authority: authority, serials: make(map[string]struct{}, len(parsed.RevokedCertificateEntries)), nextUpdate: parsed.NextUpdate}
			for i := range parsed.RevokedCertificateEntries {
				serial := string(parsed.RevokedCertificateEntries[i].SerialNumber.Bytes())
				verified.serials[serial] = struct{}{}
				revoked = append(revoked, string(parsed.RawIssuer)+serial)
			}
			issuer := string(parsed.RawIssuer)
			l.byIssuer[issuer] = append(l.byIssuer[issuer], len(l.all))
			l.all = append(l.all, verified)
		}
	}
	slices.Sort(revoked)
	revoked = slices.Compact(revoked)
	sum := sha256.Sum256([]byte(strings.Join(revoked, "")))
	l.digest, l.revoked = hex.EncodeToString(sum[:4]), len(revoked)
	return l, nil
}

// authorityOf returns the trusted or intermediate authority that signed a list, or nil. A list is
// signed like a certificate, so it poses as one and package x509 finds its chain.
func authorityOf(parsed *x509.RevocationList, intermediates *x509.CertPool, trusted []*x509.CertPool) *x509.Certificate {
	signed := &x509.Certificate{
		Raw: parsed.Raw, RawTBSCertificate: parsed.RawTBSRevocationList, RawIssuer: parsed.RawIssuer, AuthorityKeyId: parsed.AuthorityKeyId,
		Signature: parsed.Signature, SignatureAlgorithm: parsed.SignatureAlgorithm,
		NotBefore: parsed.ThisUpdate, NotAfter: parsed.ThisUpdate,
	}
	for _, pool := range trusted {
		chains, err := signed.Verify(x509.VerifyOptions{
			Roots: pool, Intermediates: intermediates, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny},
			// An authority that has since expired has no valid clients, and must not prevent a
			// start.
			CurrentTime: parsed.ThisUpdate,
		})
		if err == nil {
			return chains[0][1]
		}
	}
	return nil
}

func unknownAuthority(file string, parsed *x509.RevocationList, trusted []*x509.CertPool) error {
	if len(trusted) == 0 {
		return fmt.Errorf("names %s, but no lock listener or site verifies client certificates; add client_auth with a trust_pool to one, or remove crl_file", file)
	}
	return fmt.Errorf("names %s, whose list from '%s' is not signed by an authority in the trust_pool of a lock listener or a site; "+
		"provide the list of an authority that issues client certificates, and add an intermediate authority's certificate to the same file",
		file, parsed.Issuer)
}

// Revoked returns a revoked certificate if every chain contains one, and nil otherwise. As in TLS,
// one valid chain is enough.
func (l *Lists) Revoked(chains [][]*x509.Certificate) (revoked *x509.Certificate) {
	if l == nil {
		return nil
	}
	for _, chain := range chains {
		i := slices.IndexFunc(chain, l.has)
		if i < 0 {
			return nil
		}
		revoked = chain[i]
	}
	return revoked
}

// has reports whether a list revokes the certificate. Two authorities can share a name, so the
// list's authority must also have signed the certificate.
func (l *Lists) has(cert *x509.Certificate) bool {
	serial := string(cert.SerialNumber.Bytes())
	return slices.ContainsFunc(l.byIssuer[string(cert.RawIssuer)], func(i int) bool {
		_, named := l.all[i].serials[serial]
		return named && cert.CheckSignatureFrom(l.all[i].authority) == nil
	})
}

// Overdue returns the lists past their next update.
func (l *Lists) Overdue(now time.Time) (overdue []Overdue) {
	if l == nil {
		return nil
	}
	for i := range l.all {
		if next := l.all[i].nextUpdate; !next.IsZero() && now.After(next) {
			overdue = append(overdue, Overdue{l.all[i].authority.Subject.String(), next})
		}
	}
	return overdue
}

// Authorities returns the sorted names of the authorities that have lists, or "" for nil. Nodes
// compare the text, so its format must not change.
func (l *Lists) Authorities() string {
	if l == nil {
		return ""
	}
	var names []string
	for i := range l.all {
		names = append(names, l.all[i].authority.Subject.String())
	}
	slices.Sort(names)
	return strings.Join(slices.Compact(names), " and ")
}

// Digest returns the number of revoked certificates and a short hash of them, or "" for nil. Nodes
// compare the text, so its format must not change.
func (l *Lists) Digest() string {
	if l == nil {
		return ""
	}
	return fmt.Sprintf("%d revoked, %s", l.revoked, l.digest)
}
