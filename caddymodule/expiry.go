package caddymodule

import (
	"bytes"
	"cmp"
	"crypto/x509"
	"fmt"
	"slices"
	"time"

	"github.com/caddylock/caddylock/replication"
)

// certificatesInterval is how soon the node learns of a renewed certificate.
const certificatesInterval = time.Second

// maxFileError limits the characters of an error that the peers get. It may list all names of a certificate.
const maxFileError = 300

// followCertificates keeps the node informed of a's certificates, until a's configuration ends.
func (h *host) followCertificates(a *App) {
	ticker := time.NewTicker(certificatesInterval)
	defer ticker.Stop()
	for {
		h.setCertificates(a)
		select {
		case <-a.ctx.Done():
			return
		case <-ticker.C:
		}
	}
}

// setCertificates does nothing unless a is the newest app. It holds mu, so that a cannot stop meanwhile.
func (h *host) setCertificates(a *App) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.apps) > 0 && newest(h.apps) == a {
		h.node.Load().SetCertificates(describeCertificates(a.certificates()))
	}
}

// describeCertificates returns each certificate of the chains once. It leaves out a trusted CA that has
// been renewed, because the end of its old certificate changes nothing.
func describeCertificates(all []nodeCertificate) (list []replication.Certificate) {
	var seen []*x509.Certificate
	for _, c := range all {
		for i, cert := range c.Chain {
			if slices.ContainsFunc(seen, cert.Equal) || c.Use == useCA && isRenewed(cert, all) {
				continue
			}

			seen = append(seen, cert)
			list = append(list, replication.Certificate{
				Name: certificateName(cert), File: c.Source, CA: c.Use == useCA || i > 0,
				Served: c.Use == useListener || c.Use == useCA && hasIssuedServed(cert, all),
				From:   cert.NotBefore, Until: cert.NotAfter,
			})
			if i == 0 {
				list[len(list)-1].FileError = fmt.Sprintf("%.*s", maxFileError, c.FileError)
			}
		}
	}
	return list
}

func isRenewed(ca *x509.Certificate, all []nodeCertificate) bool {
	return slices.ContainsFunc(all, func(c nodeCertificate) bool {
		other := c.Chain[0]
		return c.Use == useCA && bytes.Equal(other.RawSubjectPublicKeyInfo, ca.RawSubjectPublicKeyInfo) && other.NotAfter.After(ca.NotAfter)
	})
}

// hasIssuedServed reports whether a listener's chain ends at ca. A new CA often has its predecessor's name,
// so this compares the IDs of their keys too.
func hasIssuedServed(ca *x509.Certificate, all []nodeCertificate) bool {
	return slices.ContainsFunc(all, func(c nodeCertificate) bool {
		last := c.Chain[len(c.Chain)-1]
		return c.Use == useListener && bytes.Equal(last.RawIssuer, ca.RawSubject) && bytes.Equal(last.AuthorityKeyId, ca.SubjectKeyId)
	})
}

func certificateName(cert *x509.Certificate) string {
	switch {
	case len(cert.DNSNames) > 0:
		return cert.DNSNames[0]
	case len(cert.IPAddresses) > 0:
		return cert.IPAddresses[0].String()
	}
	return cmp.Or(cert.Subject.CommonName, cert.Subject.String(), "number "+cert.SerialNumber.Text(16))
}
