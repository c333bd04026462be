package listeners

import (
	"bytes"
	"crypto/x509"
	"slices"

	"github.com/caddyserver/caddy/v2"
)

// ClientCAs has the CAs against which one lock listener verifies its clients.
type ClientCAs struct {
	Listen []caddy.NetworkAddress
	// Pools has one entry for each TLS policy that verifies clients.
	Pools []*Trust
}

// HasDropped reports whether a listener has lost a CA between two configurations. listen has its addresses in
// the earlier one. Another listener that keeps the CA makes no difference, because its clients are not this one's.
//
// Only its addresses identify a listener, because the Caddyfile numbers the servers. If the later configuration
// has none of them, the listener has moved to a new address. If there is no new one either, it was deleted, and
// its connections last as long as any listener trusts their CA.
func HasDropped(earlier, later []ClientCAs, listen []caddy.NetworkAddress, ca *x509.Certificate) bool {
	if !slices.ContainsFunc(earlier, func(l ClientCAs) bool { return l.poolsWith(ca) > 0 }) {
		return false // A handler that this package does not know has verified the client.
	}

	// A connection does not tell which TLS policy has accepted it, so the CA must stay in as many.
	needed := 1
	for _, l := range earlier {
		if l.listensOnAny(listen) {
			needed = max(needed, l.poolsWith(ca))
		}
	}
	trusts := func(l ClientCAs) bool { return l.poolsWith(ca) >= needed }

	var same, added []ClientCAs
	for _, l := range later {
		switch {
		case l.listensOnAny(listen):
			same = append(same, l)
		case !slices.ContainsFunc(earlier, func(old ClientCAs) bool { return l.listensOnAny(old.Listen) }):
			added = append(added, l)
		}
	}

	switch {
	case len(same) > 0:
		return slices.ContainsFunc(same, func(l ClientCAs) bool { return !trusts(l) })
	case len(added) > 0:
		return !slices.ContainsFunc(added, trusts)
	}
	return !slices.ContainsFunc(later, func(l ClientCAs) bool { return l.poolsWith(ca) > 0 })
}

func (l ClientCAs) poolsWith(ca *x509.Certificate) (count int) {
	for _, pool := range l.Pools {
		if pool.has(ca) {
			count++
		}
	}
	return count
}

func (l ClientCAs) listensOnAny(addrs []caddy.NetworkAddress) bool {
	return slices.ContainsFunc(addrs, func(addr caddy.NetworkAddress) bool { return slices.Contains(l.Listen, addr) })
}

// has reports whether the pool trusts a CA. A CA whose certificate was renewed with its key is still the same.
func (t *Trust) has(ca *x509.Certificate) bool {
	isSame := func(other *x509.Certificate) bool {
		return bytes.Equal(other.RawSubject, ca.RawSubject) && bytes.Equal(other.RawSubjectPublicKeyInfo, ca.RawSubjectPublicKeyInfo)
	}
	if len(t.CAs) > 0 {
		return slices.ContainsFunc(t.CAs, isSame)
	}
	_, err := ca.Verify(x509.VerifyOptions{Roots: t.Pool, CurrentTime: ca.NotBefore, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny}})
	return err == nil
}
