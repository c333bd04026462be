package clientcert

import (
	"crypto/x509"
	"fmt"
	"slices"

	"github.com/caddylock/caddylock/replication/access"
)

// Encoded is a client's certificate in DER, with the result of its verification. It lets one node
// pass the certificate to another, which trusts that result.
type Encoded struct {
	Leaf   []byte     `json:"leaf"`
	Chains [][][]byte `json:"chains,omitempty"`
}

// Encode encodes a certificate from [FromTLS]. It returns nil for nil.
func Encode(from access.Certificate) (*Encoded, error) {
	if from == nil {
		return nil, nil
	}
	c, ok := from.(*certificate)
	if !ok {
		return nil, fmt.Errorf("a certificate of type %T cannot be sent to another node", from)
	}
	e := &Encoded{Leaf: c.leaf.Raw, Chains: make([][][]byte, len(c.chains))}
	for i, chain := range c.chains {
		for _, cert := range chain {
			e.Chains[i] = append(e.Chains[i], cert.Raw)
		}
	}
	return e, nil
}

// Decode reverses [Encode]. e may be nil.
func (e *Encoded) Decode() (access.Certificate, error) {
	if e == nil {
		return nil, nil
	}
	leaf, err := x509.ParseCertificate(e.Leaf)
	if err != nil {
		return nil, err
	}
	c := &certificate{leaf: leaf, chains: make([][]*x509.Certificate, len(e.Chains))}
	for i, chain := range e.Chains {
		if c.chains[i], err = x509.ParseCertificates(slices.Concat(chain...)); err != nil {
			return nil, err
		}
	}
	return c, nil
}
