package caddymodule

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/caddyserver/caddy/v2"
	"github.com/caddyserver/caddy/v2/modules/caddyhttp/reverseproxy"
	"github.com/caddyserver/caddy/v2/modules/caddytls"

	"github.com/caddylock/caddylock/internal/eventloop"
	"github.com/caddylock/caddylock/internal/peer"
	"github.com/caddylock/caddylock/lockcore/wire/input"
)

// PeerTLS configures how a node verifies its peers and which certificate it presents to them. By
// default it trusts the system's CAs and expects each peer's certificate to name the host that was
// dialled.
type PeerTLS struct {
	// The source of the trusted CA certificates. Default: the system's CAs.
	TrustPoolRaw json.RawMessage `json:"trust_pool,omitempty" caddy:"namespace=tls.ca_pool.source inline_key=provider"`

	// The name to expect in every peer's certificate. Default: the host that is dialled.
	ServerName string `json:"server_name,omitempty"`

	// The PEM file of the certificate to present to peers that require one. It needs the clientAuth
	// usage, which public CAs do not grant. The file is read for every connection, so renewing it
	// needs no reload.
	ClientCertificateFile string `json:"client_certificate_file,omitempty"`

	// The PEM file of the certificate's private key.
	ClientCertificateKeyFile string `json:"client_certificate_key_file,omitempty"`

	// The name of a client certificate for Caddy to obtain and renew, as an alternative to the
	// files.
	ClientCertificateAutomate string `json:"client_certificate_automate,omitempty"`

	// manager is set if Caddy manages the certificate.
	manager *caddytls.TLS
	// files is set if the certificate comes from files.
	files *certificateFiles
}

// These must match the struct tag of TrustPoolRaw.
const (
	trustPoolNamespace = "tls.ca_pool.source"
	trustPoolKey       = "provider"
)

// config builds the TLS client configuration. It loads modules, so only Provision may call it.
func (p *PeerTLS) config(ctx caddy.Context) (*tls.Config, error) {
	if p.ClientCertificateFile != "" && p.ClientCertificateAutomate != "" {
		return nil, errors.New("peer_tls names both a client certificate file and a managed certificate; use only one")
	}
	options := reverseproxy.TLSConfig{
		CARaw:                    p.TrustPoolRaw,
		ServerName:               input.Word(p.ServerName),
		ClientCertificateFile:    p.ClientCertificateFile,
		ClientCertificateKeyFile: p.ClientCertificateKeyFile,
	}
	config, err := options.MakeTLSClientConfig(ctx)
	if err != nil {
		return nil, fmt.Errorf("peer_tls: %w", err)
	}
	if config == nil {
		config = new(tls.Config)
	}
	if config.RootCAs != nil && config.RootCAs.Equal(x509.NewCertPool()) {
		return nil, errors.New("peer_tls has a trust_pool without a certificate, so no peer could be verified; use one with PEM certificates")
	}
	if p.ClientCertificateFile != "" {
		p.files, err = loadCertificateFiles(ctx, p.ClientCertificateFile, p.ClientCertificateKeyFile, checkClientUsage)
		if err != nil {
			return nil, fmt.Errorf("peer_tls cannot use the client_auth certificate %s: %w", p.ClientCertificateFile, err)
		}
		config.Certificates = nil
		config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return p.files.current(), nil }
	}
	if p.ClientCertificateAutomate != "" {
		app, err := ctx.App("tls")
		if err != nil {
			return nil, fmt.Errorf("getting the tls app: %w", err)
		}
		p.manager = app.(*caddytls.TLS)
		config.GetClientCertificate = p.managedCertificate
	}
	return config, nil
}

// manage asks Caddy to obtain and renew the managed certificate, if there is one. Start calls it,
// because validation needs no certificate. During Provision, Caddy 2.11.9 would also emit
// certificate events in a data race with module loading.
func (p *PeerTLS) manage() error {
	if p == nil || p.manager == nil {
		return nil
	}
	if err := p.manager.Manage(map[string]struct{}{p.ClientCertificateAutomate: {}}); err != nil {
		return fmt.Errorf("managing the peer_tls certificate %s: %w", p.ClientCertificateAutomate, err)
	}
	// On the first start there is no certificate yet, and managedCertificate checks it later.
	var err error
	for _, managed := range caddytls.AllMatchingCertificates(p.ClientCertificateAutomate) {
		if err = checkClientUsage(managed.Leaf); err == nil {
			return nil
		}
	}
	if err != nil {
		return fmt.Errorf("peer_tls cannot use the managed client_auth certificate %s: %w", p.ClientCertificateAutomate, err)
	}
	return nil
}

var errNoClientAuth = errors.New("it lacks the usage clientAuth, like certificates from public CAs, so peers would reject it; use one from a private CA, such as Caddy's own (tls internal)")

// checkClientUsage rejects a certificate that is not valid for client authentication.
func checkClientUsage(leaf *x509.Certificate) error {
	if !hasUsage(leaf, x509.ExtKeyUsageClientAuth) {
		return errNoClientAuth
	}
	return nil
}

// managedCertificate returns a managed certificate that the peer accepts.
func (p *PeerTLS) managedCertificate(request *tls.CertificateRequestInfo) (*tls.Certificate, error) {
	err := errors.New("caddy has not obtained it yet")
	for _, managed := range caddytls.AllMatchingCertificates(p.ClientCertificateAutomate) {
		if err = checkClientUsage(managed.Leaf); err != nil {
			continue
		}
		if err = request.SupportsCertificate(&managed.Certificate); err == nil {
			return &managed.Certificate, nil
		}
	}
	return nil, fmt.Errorf("finding the peer_tls certificate %s: %w: %w", p.ClientCertificateAutomate, peer.ErrNoCertificate, err)
}

// peerKeepAlive detects a broken network path even on an idle connection.
var peerKeepAlive = net.KeepAliveConfig{Enable: true, Idle: 15 * time.Second, Interval: 5 * time.Second, Count: 3}

// dialFunc connects to a peer. ctx limits the dial and the TLS handshake.
type dialFunc = func(ctx context.Context, addr string) (net.Conn, error)

// peerDialer returns the function with which the node connects to its peers.
func (a *App) peerDialer(ctx caddy.Context) (dialFunc, error) {
	if a.PeerTLS == nil {
		return dialTCP, nil
	}
	config, err := a.PeerTLS.config(ctx)
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context, addr string) (net.Conn, error) {
		conn, err := dialTCP(ctx, addr)
		if err != nil {
			return nil, err
		}
		tlsConn, err := eventloop.Secure(ctx, conn, addr, config)
		if err != nil {
			return nil, fmt.Errorf("TLS handshake with peer %s: %w", addr, peer.ExplainTLSFailure(ctx, err, addr, dialTCP))
		}
		return tlsConn, nil
	}, nil
}

// dialTCP must wrap the system's error, because the node treats ECONNREFUSED as proof that the
// peer's process is down.
func dialTCP(ctx context.Context, addr string) (net.Conn, error) {
	conn, err := (&net.Dialer{KeepAliveConfig: peerKeepAlive}).DialContext(ctx, "tcp", addr)
	if err != nil {
		return nil, fmt.Errorf("connecting to peer %s: %w", addr, err)
	}
	return conn, nil
}
