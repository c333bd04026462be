package caddymodule

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/caddyserver/caddy/v2"
	"github.com/caddyserver/caddy/v2/modules/caddyhttp/reverseproxy"
	"github.com/caddyserver/caddy/v2/modules/caddytls"
	"go.uber.org/zap"

	"github.com/caddylock/caddylock/replication/eventloop"
	"github.com/caddylock/caddylock/replication/logline"
)

// PeerTLS is how a node knows that who answers at a peer's address is that peer,
// and what it shows of itself. Empty, it trusts the system's certificate
// authorities, and expects the host of the address in the peer's certificate.
type PeerTLS struct {
	// What has the certificates of the authorities to trust. Default: the system's.
	TrustPoolRaw json.RawMessage `json:"trust_pool,omitempty" caddy:"namespace=tls.ca_pool.source inline_key=provider"`

	// The name that is in the certificates of all peers. Default: the host of the
	// address that is dialled.
	ServerName string `json:"server_name,omitempty"`

	// The file, in PEM, of the certificate to show, for peers that let only clients
	// with one in. It needs the usage clientAuth, which public authorities do not give.
	// It is read at every connection, so that it may be renewed.
	ClientCertificateFile string `json:"client_certificate_file,omitempty"`

	// The file, in PEM, of the key of the certificate.
	ClientCertificateKeyFile string `json:"client_certificate_key_file,omitempty"`

	// In place of files: the name of the certificate to show, which Caddy then
	// obtains and renews.
	ClientCertificateAutomate string `json:"client_certificate_automate,omitempty"`

	// manager is set if Caddy manages the certificate.
	manager *caddytls.TLS
}

// What the tag of TrustPoolRaw says.
const (
	trustPoolNamespace = "tls.ca_pool.source"
	trustPoolKey       = "provider"
)

// config returns what to dial with. It loads modules, so it is for Provision only.
func (p *PeerTLS) config(ctx caddy.Context) (*tls.Config, error) {
	if p.ClientCertificateFile != "" && p.ClientCertificateAutomate != "" {
		return nil, errors.New("peer_tls names both a client certificate file and a managed certificate; use only one")
	}
	parts := reverseproxy.TLSConfig{
		CARaw:                    p.TrustPoolRaw,
		ServerName:               p.ServerName,
		ClientCertificateFile:    p.ClientCertificateFile,
		ClientCertificateKeyFile: p.ClientCertificateKeyFile,
	}
	config, err := parts.MakeTLSClientConfig(ctx)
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
		if err := checkUsage(&config.Certificates[0]); err != nil {
			return nil, fmt.Errorf("peer_tls cannot use the client_auth certificate %s: %w", p.ClientCertificateFile, err)
		}
		pair := &certificatePair{cert: p.ClientCertificateFile, key: p.ClientCertificateKeyFile, last: &config.Certificates[0], log: logline.Printable(ctx.Logger())}
		config.Certificates, config.GetClientCertificate = nil, pair.get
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

// manage has Caddy obtain and renew the certificate that it manages, if there is
// one. It is for Start: what is only validated needs no certificate, and in
// Provision Caddy would send events about it while modules are loaded, which is a
// data race in Caddy 2.11.9.
func (p *PeerTLS) manage() error {
	if p == nil || p.manager == nil {
		return nil
	}
	if err := p.manager.Manage(map[string]struct{}{p.ClientCertificateAutomate: {}}); err != nil {
		return fmt.Errorf("managing the peer_tls certificate %s: %w", p.ClientCertificateAutomate, err)
	}
	// There is none yet at the first start: managedCertificate checks that one.
	var err error
	for _, managed := range caddytls.AllMatchingCertificates(p.ClientCertificateAutomate) {
		if err = checkUsage(&managed.Certificate); err == nil {
			return nil
		}
	}
	if err != nil {
		return fmt.Errorf("peer_tls cannot use the managed client_auth certificate %s: %w", p.ClientCertificateAutomate, err)
	}
	return nil
}

// errNoClientAuth is why peers would refuse a certificate.
var errNoClientAuth = errors.New("it lacks the usage clientAuth, like certificates from public CAs, so peers would reject it; use one from a private CA, such as Caddy's own (tls internal)")

// checkUsage refuses a certificate that clients may not show.
func checkUsage(cert *tls.Certificate) error {
	leaf := cert.Leaf
	if leaf == nil {
		var err error
		if leaf, err = x509.ParseCertificate(cert.Certificate[0]); err != nil {
			return fmt.Errorf("reading it: %w", err)
		}
	}
	unlimited := len(leaf.ExtKeyUsage)+len(leaf.UnknownExtKeyUsage) == 0
	if unlimited || slices.Contains(leaf.ExtKeyUsage, x509.ExtKeyUsageClientAuth) || slices.Contains(leaf.ExtKeyUsage, x509.ExtKeyUsageAny) {
		return nil
	}
	return errNoClientAuth
}

// managedCertificate returns the certificate that the peer takes.
func (p *PeerTLS) managedCertificate(wanted *tls.CertificateRequestInfo) (*tls.Certificate, error) {
	err := errors.New("caddy has not obtained it yet")
	for _, managed := range caddytls.AllMatchingCertificates(p.ClientCertificateAutomate) {
		if err = checkUsage(&managed.Certificate); err != nil {
			continue
		}
		if err = wanted.SupportsCertificate(&managed.Certificate); err == nil {
			return &managed.Certificate, nil
		}
	}
	return nil, fmt.Errorf("finding the peer_tls certificate %s: %w", p.ClientCertificateAutomate, err)
}

// certificatePair is a certificate whose files may be renewed at any time.
type certificatePair struct {
	cert, key string
	log       *zap.Logger

	mu sync.Mutex
	// last is what the files had when they were last read whole.
	last *tls.Certificate
	// refused is the certificate that the operator was last told about.
	refused []byte
}

// get reads the files. While only one of them is renewed, what they had before
// counts, and so it does if peers would refuse the new one.
func (c *certificatePair) get(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	pair, err := tls.LoadX509KeyPair(c.cert, c.key)
	if err != nil {
		return c.last, nil
	}
	if err := checkUsage(&pair); err == nil {
		c.last = &pair
	} else if !bytes.Equal(c.refused, pair.Certificate[0]) {
		c.refused = pair.Certificate[0]
		c.log.Warn("cannot use the renewed client_auth certificate: still presenting the previous one to peers",
			zap.String("event", "certificate-not-shown"), zap.String("file", c.cert), zap.Error(err))
	}
	return c.last, nil
}

// peerKeepAlive finds out that the network to a peer is gone also while nothing
// is sent.
var peerKeepAlive = net.KeepAliveConfig{Enable: true, Idle: 15 * time.Second, Interval: 5 * time.Second, Count: 3}

// dialPeer makes a connection to a node. The context ends what takes too long.
type dialPeer = func(ctx context.Context, addr string) (net.Conn, error)

// dial returns how peers are reached.
func (a *App) dial(ctx caddy.Context) (dialPeer, error) {
	if a.PeerTLS == nil {
		return dialInTheClear, nil
	}
	config, err := a.PeerTLS.config(ctx)
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context, addr string) (net.Conn, error) {
		return dialWithTLS(ctx, addr, config)
	}, nil
}

// dialInTheClear keeps the error of the system: one that is ECONNREFUSED tells the
// node that the peer's process is not there.
func dialInTheClear(ctx context.Context, addr string) (net.Conn, error) {
	conn, err := (&net.Dialer{KeepAliveConfig: peerKeepAlive}).DialContext(ctx, "tcp", addr)
	if err != nil {
		return nil, fmt.Errorf("connecting to peer %s: %w", addr, err)
	}
	return conn, nil
}

func dialWithTLS(ctx context.Context, addr string, config *tls.Config) (net.Conn, error) {
	conn, err := dialInTheClear(ctx, addr)
	if err != nil {
		return nil, err
	}
	secured, err := eventloop.Secure(ctx, conn, addr, config)
	if err != nil {
		return nil, fmt.Errorf("TLS handshake with peer %s: %w", addr, err)
	}
	return secured, nil
}
