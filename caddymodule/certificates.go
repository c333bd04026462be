package caddymodule

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/caddyserver/caddy/v2"
	"github.com/caddyserver/caddy/v2/modules/caddytls"
	"github.com/caddyserver/certmagic"

	"github.com/caddylock/caddylock/caddymodule/internal/listeners"
	"github.com/caddylock/caddylock/lockcore/wire/input"
)

// certificateUse says what a node does with a certificate.
type certificateUse int

const (
	// useListener is for a certificate that a lock listener serves.
	useListener certificateUse = iota
	// usePeerClient is for the certificate that the node presents when it dials a peer.
	usePeerClient
	// useCA is for the CA of the node's own certificate, or of its clients' certificates.
	useCA
)

// nodeCertificate is a certificate on which the node's connections depend.
type nodeCertificate struct {
	Use certificateUse
	// Chain starts with the certificate itself, which any intermediate CAs follow.
	Chain []*x509.Certificate
	// Source is the certificate's file, or "" if Caddy has loaded or obtained it.
	Source string
	// FileError says why Source can no longer be loaded. Chain is then what it had before.
	FileError string
}

// certificateSources says where a node's certificates come from. It does not change after
// provisioning.
type certificateSources struct {
	// files is nil without the option certificate.
	files *certificateFiles
	// names are the names that clients ask the lock listeners for. It is empty without TLS.
	names []string
	// peerCAs is nil without peer_tls.
	peerCAs *listeners.Trust
	// listeners has an entry for each lock listener, even one without TLS.
	listeners []listeners.ClientCAs
}

// clientCAs returns the pools that verify the certificates of the lock listeners' clients.
func (s *certificateSources) clientCAs() (pools []*listeners.Trust) {
	for _, l := range s.listeners {
		pools = append(pools, l.Pools...)
	}
	return pools
}

// provisionCertificates loads the option certificate and the CAs of peer_tls.
func (a *App) provisionCertificates(ctx caddy.Context) (err error) {
	if a.PeerTLS != nil {
		a.tls.peerCAs, err = listeners.LoadTrust(ctx, a.PeerTLS.TrustPoolRaw)
		if err != nil {
			return fmt.Errorf("peer_tls: %w", err)
		}
	}
	if a.Certificate != nil {
		a.tls.files, err = a.Certificate.open(ctx, a.ownName())
	}
	return err
}

// ownName returns the name that peers expect in this node's certificate, or "".
func (a *App) ownName() string {
	host, _, _ := net.SplitHostPort(a.settings.cluster.Advertise) // A single node has no address.
	if a.PeerTLS == nil {
		return host
	}
	return cmp.Or(input.Word(a.PeerTLS.ServerName), host)
}

// servedNames returns the names for which listeners serve the option certificate.
//
// It returns no wildcard, because that would replace the certificates that Caddy obtains for other names under
// it. So a wildcard counts only for this node's name. The chart names its Service in a lock listener's
// fallback_sni, and no public CA certifies such a name. If the certificate covers it, the wildcards count for
// that name and for the peers' too.
func (a *App) servedNames(ctx caddy.Context) []string {
	leaf := a.tls.files.last.Leaf
	var hosts []string
	for _, server := range slices.Concat(a.servers, listeners.Find(ctx)) {
		hosts = append(hosts, server.FallbackNames()...)
	}
	hosts = slices.DeleteFunc(hosts, func(host string) bool { return !strings.HasSuffix(host, ".svc") })
	if !slices.ContainsFunc(hosts, func(host string) bool { return leaf.VerifyHostname(host) == nil }) {
		return namesOf(leaf, a.ownName())
	}

	for _, addr := range a.settings.cluster.Peers {
		host, _, _ := net.SplitHostPort(addr) // The addresses have been checked.
		hosts = append(hosts, host)
	}
	hosts = append(hosts, a.ownName())
	names := namesOf(leaf, hosts...)
	for _, name := range leaf.DNSNames {
		if isWildcard(name) {
			names = append(names, spellOut(name, hosts)...)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// spellOut returns the hosts' names under a wildcard. A host and the wildcard may differ by a search domain,
// such as "cluster.local" in Kubernetes.
func spellOut(wildcard string, hosts []string) (names []string) {
	_, covered, _ := strings.Cut(strings.ToLower(wildcard), ".")
	for _, host := range hosts {
		label, domain, _ := strings.Cut(strings.ToLower(host), ".")
		if strings.HasPrefix(covered+".", domain+".") || strings.HasPrefix(domain, covered+".") {
			names = append(names, label+"."+covered)
		}
	}
	return names
}

// addListenerTLS records which certificates a lock server serves and trusts, and checks them.
func (a *App) addListenerTLS(ctx caddy.Context, server listeners.Server) error {
	policies, err := server.Policies(ctx)
	if err != nil {
		return fmt.Errorf("reading the trust_pool of a listener: %w", err)
	}

	names, verifier := []string{a.ownName()}, listeners.ClientCAs{Listen: server.Listen}
	for _, policy := range policies {
		names = append(names, policy.Names...)
		if policy.Clients != nil {
			verifier.Pools = append(verifier.Pools, policy.Clients)
		}
	}
	a.tls.listeners = append(a.tls.listeners, verifier)
	if len(policies) == 0 {
		return nil
	}
	// The tls app loads the certificates of Caddy's sites.
	if _, err := ctx.App("tls"); err != nil {
		return fmt.Errorf("getting the tls app: %w", err)
	}

	if slices.Equal(names, []string{""}) && a.tls.files == nil {
		names = listeners.SiteNames(ctx) // Clients may ask for any of them.
	}
	a.tls.names = append(a.tls.names, names...)

	a.warnOfRejectedCertificates(server, policies, a.servedFor(names))
	return nil
}

// certificates returns the certificates that the node uses now. Any goroutine may call it between
// Start and Stop. After that, Caddy may have dropped its cache of certificates.
func (a *App) certificates() []nodeCertificate {
	if a.ctx.Err() != nil {
		return nil
	}
	own := append(a.servedFor(a.tls.names), a.presentedToPeers()...)

	var cas []*x509.Certificate
	if a.tls.peerCAs != nil {
		// The pool may be a large bundle. Each peer reports the CA of its own certificate.
		for _, ca := range a.tls.peerCAs.CAs {
			issued := func(c nodeCertificate) bool { return slices.Equal(c.Chain[len(c.Chain)-1].RawIssuer, ca.RawSubject) }
			if slices.ContainsFunc(own, issued) {
				cas = append(cas, ca)
			}
		}
	}
	for _, trust := range a.tls.clientCAs() {
		cas = append(cas, trust.CAs...)
	}

	for i, ca := range cas {
		if !slices.ContainsFunc(cas[:i], ca.Equal) {
			own = append(own, nodeCertificate{Use: useCA, Chain: []*x509.Certificate{ca}})
		}
	}
	return own
}

// servedFor returns the distinct certificates that clients get when they ask for the names. As in a
// handshake, Caddy's own certificates come before the option certificate.
func (a *App) servedFor(names []string) (served []nodeCertificate) {
	for _, name := range names {
		found, ok := cachedCertificate(useListener, name)
		if !ok && a.tls.files == nil {
			continue
		}
		if !ok {
			found = a.tls.files.describe(useListener)
		}
		if !slices.ContainsFunc(served, func(c nodeCertificate) bool { return c.Chain[0].Equal(found.Chain[0]) }) {
			served = append(served, found)
		}
	}
	return served
}

// presentedToPeers returns the certificate of peer_tls, if it has one.
func (a *App) presentedToPeers() []nodeCertificate {
	switch p := a.PeerTLS; {
	case p == nil:
	case p.files != nil:
		return []nodeCertificate{p.files.describe(usePeerClient)}
	case p.manager != nil:
		if found, ok := cachedCertificate(usePeerClient, p.ClientCertificateAutomate); ok {
			return []nodeCertificate{found}
		}
	}
	return nil
}

// cachedCertificate returns the certificate that Caddy has for a name. Of several it returns the one
// that lasts longest, because Caddy skips expired ones.
func cachedCertificate(use certificateUse, name string) (_ nodeCertificate, ok bool) {
	all := caddytls.AllMatchingCertificates(strings.ToLower(name))
	if len(all) == 0 {
		return nodeCertificate{}, false
	}
	last := slices.MaxFunc(all, func(a, b certmagic.Certificate) int { return a.Leaf.NotAfter.Compare(b.Leaf.NotAfter) })
	return nodeCertificate{Use: use, Chain: chainOf(&last.Certificate)}, true
}

func (c *certificateFiles) describe(use certificateUse) nodeCertificate {
	chain := chainOf(c.current())

	c.mu.Lock()
	defer c.mu.Unlock()
	return nodeCertificate{Use: use, Chain: chain, Source: c.cert, FileError: c.warned}
}

func chainOf(cert *tls.Certificate) []*x509.Certificate {
	chain := []*x509.Certificate{cert.Leaf}
	for _, der := range cert.Certificate[1:] {
		if ca, err := x509.ParseCertificate(der); err == nil {
			chain = append(chain, ca)
		}
	}
	return chain
}
