package caddymodule

import (
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/caddyserver/caddy/v2"
	"go.uber.org/zap"

	"github.com/caddylock/caddylock/caddymodule/internal/listeners"
)

// warnOfRejectedCertificates warns if a handshake with the server would fail, for a client or for a
// peer that is configured like this node. It rejects nothing, because peers may trust other CAs, and
// because a node with an expired certificate must start to keep its locks.
func (a *App) warnOfRejectedCertificates(server listeners.Server, policies []listeners.Policy, served []nodeCertificate) {
	var failures []error
	if a.isDialledByPeers(server) {
		failures = []error{a.checkServedToPeers(served), a.checkPresentedToPeers(policies)}
	} else {
		for _, c := range served {
			failures = append(failures, checkServedToClients(c))
		}
	}

	for _, err := range failures {
		if err != nil {
			a.settings.log.Warn("a certificate of this node would be rejected", zap.String("event", "certificate-rejected"), zap.Error(err))
		}
	}
}

// isDialledByPeers reports whether peers reach this node at the server, with TLS.
func (a *App) isDialledByPeers(server listeners.Server) bool {
	if a.PeerTLS == nil || len(a.settings.cluster.Peers) < 2 {
		return false
	}
	_, text, _ := net.SplitHostPort(a.settings.cluster.Advertise)
	port, _ := strconv.ParseUint(text, 10, 16)
	hasPort := func(addr caddy.NetworkAddress) bool {
		return uint64(addr.StartPort) <= port && port <= uint64(addr.EndPort)
	}
	// The only server is the peers' one even if a router forwards another port to it.
	return len(a.servers) == 1 || slices.ContainsFunc(server.Listen, hasPort)
}

// checkServedToClients checks what does not depend on the client's CAs: the dates and the usage.
func checkServedToClients(c nodeCertificate) error {
	itself := x509.NewCertPool()
	itself.AddCert(c.Chain[0])
	if err := c.verify(x509.VerifyOptions{Roots: itself}); err != nil {
		return fmt.Errorf("clients reject the listener's certificate %s: %w", c.label(), err)
	}
	return nil
}

// checkServedToPeers verifies the listener's certificate as peer_tls verifies a peer's.
func (a *App) checkServedToPeers(served []nodeCertificate) error {
	if len(served) == 0 {
		return nil // Caddy may obtain it later.
	}
	if err := served[0].verify(x509.VerifyOptions{Roots: a.tls.peerCAs.Pool, DNSName: a.ownName()}); err != nil {
		return fmt.Errorf("this node's own peer_tls rejects the listener's certificate %s: %w; use a current certificate for %s from a CA in the trust_pool of peer_tls",
			served[0].label(), err, a.ownName())
	}
	return nil
}

// checkPresentedToPeers verifies the certificate of peer_tls as the listener verifies a peer's.
// One policy that accepts it is enough.
func (a *App) checkPresentedToPeers(policies []listeners.Policy) (err error) {
	for _, policy := range policies {
		err = a.checkPresentedTo(policy)
		if err == nil {
			break
		}
	}
	return err
}

func (a *App) checkPresentedTo(policy listeners.Policy) error {
	if policy.RequiresCertificate && a.PeerTLS.files == nil && a.PeerTLS.manager == nil {
		return errors.New("this node's own listener requires a client certificate, but peer_tls has none; add client_auth to peer_tls")
	}
	if policy.Clients == nil {
		return nil
	}

	for _, c := range a.presentedToPeers() {
		err := c.verify(x509.VerifyOptions{Roots: policy.Clients.Pool, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}})
		if err != nil {
			return fmt.Errorf("this node's own listener rejects the peer_tls certificate %s: %w; use a current certificate from a CA in the listener's trust_pool", c.label(), err)
		}
	}
	return nil
}

func (c nodeCertificate) verify(options x509.VerifyOptions) error {
	options.Intermediates = x509.NewCertPool()
	for _, ca := range c.Chain[1:] {
		options.Intermediates.AddCert(ca)
	}
	_, err := c.Chain[0].Verify(options)
	return err
}

// label names the certificate in a message.
func (c nodeCertificate) label() string {
	leaf := c.Chain[0]
	if c.Source != "" {
		return fmt.Sprintf("%s (issued by %s)", c.Source, leaf.Issuer)
	}
	names := slices.Clone(leaf.DNSNames)
	for _, ip := range leaf.IPAddresses {
		names = append(names, ip.String())
	}
	return fmt.Sprintf("for %s (issued by %s)", strings.Join(names, ", "), leaf.Issuer)
}
