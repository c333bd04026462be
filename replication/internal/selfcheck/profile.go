package selfcheck

import (
	"slices"
	"time"

	"github.com/caddylock/caddylock/internal/version"
)

// Profile is what a node tells its peers about itself for their operators' sake. The JSON names are part
// of the peer protocol.
type Profile struct {
	Version string `json:"Version"`
	// Certificates has those that expire first, in that order.
	Certificates []Certificate `json:"Certificates,omitempty"`
}

// maxCertificates bounds the certificates in a [Profile]. A trust pool can have hundreds.
const maxCertificates = 16

// Certificate describes a certificate that a node presents or trusts.
type Certificate struct {
	Name string `json:"Name"`
	// File is empty unless the certificate comes from a known file.
	File string `json:"File,omitempty"`
	CA   bool   `json:"CA,omitempty"`
	// Served reports whether clients must verify it to connect, as a listener's certificate or its issuer.
	Served bool `json:"Served,omitempty"`
	// From and Until are the bounds of its validity.
	From  time.Time `json:"From"`
	Until time.Time `json:"Until"`
	// FileError says why the node rejects what File has now, and keeps this certificate.
	FileError string `json:"FileError,omitempty"`
}

// Profile returns this node's profile, which the caller must not change. The pointer changes when the
// content does.
func (s *Check) Profile() *Profile { return s.profile.Load() }

// SetCertificates replaces this node's certificates.
func (s *Check) SetCertificates(all []Certificate) {
	all = slices.SortedStableFunc(slices.Values(all), func(a, b Certificate) int { return a.Until.Compare(b.Until) })
	all = all[:min(len(all), maxCertificates)]
	if old := s.Profile(); old == nil || !slices.Equal(old.Certificates, all) {
		s.profile.Store(&Profile{Version: version.String(), Certificates: all})
	}
}
