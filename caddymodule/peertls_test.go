package caddymodule

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/internal/neterr"
	"github.com/caddylock/caddylock/test/poll"
	"github.com/caddylock/caddylock/test/ports"
)

// tlsPeer requires a client certificate and replies with its serial number.
type tlsPeer struct{ port string }

func newTLSPeer(t *testing.T, cert tls.Certificate, clients *x509.CertPool) *tlsPeer {
	t.Helper()
	listener, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{
		Certificates: []tls.Certificate{cert},
		ClientAuth:   tls.RequireAndVerifyClientCert,
		ClientCAs:    clients,
	})
	must(t, err)
	t.Cleanup(func() { _ = listener.Close() })
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go replyWithSerial(conn.(*tls.Conn))
		}
	}()
	return &tlsPeer{portOf(listener.Addr().String())}
}

func replyWithSerial(conn *tls.Conn) {
	defer func() { _ = conn.Close() }()
	if conn.Handshake() == nil {
		_, _ = fmt.Fprint(conn, conn.ConnectionState().PeerCertificates[0].SerialNumber)
	}
}

// seenSerial dials the peer and returns the serial number that it saw.
func (p *tlsPeer) seenSerial(dial dialFunc, host string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), testTimeout)
	defer cancel()
	conn, err := dial(ctx, host+p.port)
	if err != nil {
		return "", err
	}
	defer func() { _ = conn.Close() }()
	answer, err := io.ReadAll(conn)
	return string(answer), err
}

// peerDialer runs a node with these options until the test ends, and returns its dial function.
func peerDialer(t *testing.T, lockOptions string, more ...string) dialFunc {
	t.Helper()
	run(t, plainConfig(ports.Free(t), lockOptions, more...))
	return nodeEnv(t).Cluster.Dial
}

func serialOf(t *testing.T, cert tls.Certificate) string {
	t.Helper()
	parsed, err := x509.ParseCertificate(cert.Certificate[0])
	must(t, err)
	return parsed.SerialNumber.String()
}

func TestPeerDialUsesMutualTLS(t *testing.T) {
	ca, clients := newAuthority(t), newAuthority(t)
	client := clients.issue("lock-a")
	cert, key := clients.files(client)
	named := newTLSPeer(t, ca.issue(serverName), clients.pool())
	hosted := newTLSPeer(t, ca.issue("localhost"), clients.pool())
	trust := "trust_pool file " + ca.certFile() + "\nclient_auth " + cert + " " + key

	for _, c := range []struct {
		what, options string
		peer          *tlsPeer
		host          string
	}{
		{"the name that is configured", "server_name " + serverName, named, "127.0.0.1"},
		{"the host that is dialled", "", hosted, "localhost"},
	} {
		dial := peerDialer(t, "peer_tls {\n"+trust+"\n"+c.options+"\n}")
		if got, err := c.peer.seenSerial(dial, c.host); err != nil || got != serialOf(t, client) {
			t.Errorf("with %s in the certificate: got %q, %v, want the client's serial number", c.what, got, err)
		}
	}
}

func TestPeerDialFailsWithoutTrust(t *testing.T) {
	ca, others := newAuthority(t), newAuthority(t)
	cert, key := ca.files(ca.issue("lock-a"))
	strange, strangeKey := others.files(others.issue("lock-a"))
	peer := newTLSPeer(t, ca.issue(serverName), ca.pool())
	trust := func(a *authority) string { return "trust_pool file " + a.certFile() + "\n" }
	show := "client_auth " + cert + " " + key + "\n"
	name := "server_name " + serverName + "\n"
	for what, options := range map[string]string{
		"another CA":                  trust(others) + show + name,
		"the system's CAs":            show + name,
		"another name":                trust(ca) + show + "server_name other.example.com",
		"the host dialled as name":    trust(ca) + show,
		"no certificate":              trust(ca) + name,
		"a certificate of another CA": trust(ca) + name + "client_auth " + strange + " " + strangeKey,
	} {
		got, err := peer.seenSerial(peerDialer(t, "peer_tls {\n"+options+"\n}"), "127.0.0.1")
		if err == nil {
			t.Errorf("with %s: got reply %q, want an error", what, got)
		}
		if neterr.IsRefused(err) {
			t.Errorf("with %s: got %v, which would mark the peer as dead", what, err)
		}
	}
}

func TestRenewedClientCertificateNeedsNoReload(t *testing.T) {
	ca := newAuthority(t)
	first, second := ca.issue("lock-a"), ca.issue("lock-a")
	cert, key := ca.files(first)
	peer := newTLSPeer(t, ca.issue(serverName), ca.pool())
	dial := peerDialer(t, fmt.Sprintf("peer_tls {\ntrust_pool file %s\nserver_name %s\nclient_auth %s %s\n}", ca.certFile(), serverName, cert, key))
	wantShown := func(want tls.Certificate) {
		t.Helper()
		if got, err := peer.seenSerial(dial, "127.0.0.1"); err != nil || got != serialOf(t, want) {
			t.Fatalf("the peer saw serial number %q, %v, want %s", got, err, serialOf(t, want))
		}
	}
	wantShown(first)
	newCert, newKey := ca.files(second)
	must(t, os.Rename(newCert, cert))
	wantShown(first) // the key does not fit yet
	must(t, os.Rename(newKey, key))
	wantShown(second)
	must(t, os.Remove(cert))
	wantShown(second)
	// A certificate that peers would reject must not replace a usable one.
	public, publicKey := ca.files(publicCertificate(ca))
	must(t, errors.Join(os.Rename(public, cert), os.Rename(publicKey, key)))
	wantShown(second)
}

// publicCertificate returns a certificate for servers only, as public CAs issue them.
func publicCertificate(ca *authority) tls.Certificate {
	ca.t.Helper()
	key, template := newKey(ca.t), certificateTemplate("lock-a")
	template.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
	return tls.Certificate{Certificate: [][]byte{ca.sign(template, ca.cert, key).Raw}, PrivateKey: key}
}

// Peers would reject this certificate, and two nodes would become active.
func TestServerOnlyCertificateIsRejected(t *testing.T) {
	freshDirs(t)
	ca := newAuthority(t)
	cert, key := ca.files(publicCertificate(ca))
	_, err := validateWithLog(t, plainConfig("127.0.0.1:7301", "peer_tls {\nclient_auth "+cert+" "+key+"\n}"))
	for _, want := range []string{cert, "lacks the usage clientAuth", "private CA"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("the configuration with a certificate for servers only: %v, want %q", err, want)
		}
	}
}

func TestManagedClientCertificateIsPresented(t *testing.T) {
	ca := newAuthority(t)
	dial := peerDialer(t, fmt.Sprintf("peer_tls {\ntrust_pool file %s\nserver_name %s\nclient_auth lock-a.example.com\n}", ca.certFile(), serverName),
		"skip_install_trust\nlocal_certs")
	peer := newTLSPeer(t, ca.issue(serverName), internalCA(t, os.Getenv("XDG_DATA_HOME")))
	poll.UntilNil(t, func() error {
		_, err := peer.seenSerial(dial, "127.0.0.1")
		return err
	})
}

func TestValidatingObtainsNoClientCertificate(t *testing.T) {
	folder := freshDirs(t)
	config, err := adapt(plainConfig(ports.Free(t), "peer_tls {\nclient_auth lock-a.example.com\n}", "skip_install_trust\nlocal_certs"))
	must(t, err)
	must(t, validate(config))
	for _, file := range filesIn(t, folder) {
		if strings.Contains(file, "lock-a.example.com") {
			t.Errorf("validating wrote %s", file)
		}
	}
}

func TestPeerDialReportsConnectionRefused(t *testing.T) {
	for what, options := range map[string]string{"in the clear": "", "with TLS": "peer_tls"} {
		dial := peerDialer(t, options)
		conn, err := dial(t.Context(), ports.Free(t))
		if err == nil {
			_ = conn.Close()
		}
		if !neterr.IsRefused(err) {
			t.Errorf("%s: got %v, want ECONNREFUSED", what, err)
		}
	}
}

func TestContextCancelsPeerHandshake(t *testing.T) {
	dial := peerDialer(t, "peer_tls")
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	defer func() { _ = listener.Close() }()
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		if conn, err := listener.Accept(); err == nil {
			cancel()
			_, _ = io.Copy(io.Discard, conn)
			_ = conn.Close()
		}
	}()
	conn, err := dial(ctx, listener.Addr().String())
	if err == nil {
		_ = conn.Close()
	}
	if !errors.Is(err, context.Canceled) {
		t.Errorf("dialling a silent peer: got %v, want the context's error", err)
	}
}

func TestReloadAppliesNewTrustPool(t *testing.T) {
	old, renewed := newAuthority(t), newAuthority(t)
	cert, key := old.files(old.issue("lock-a"))
	peer := newTLSPeer(t, renewed.issue(serverName), old.pool())
	trusted := filepath.Join(t.TempDir(), "ca.pem")
	must(t, os.Rename(old.certFile(), trusted))
	config := plainConfig(ports.Free(t), fmt.Sprintf("peer_tls {\ntrust_pool file %s\nserver_name %s\nclient_auth %s %s\n}", trusted, serverName, cert, key))
	run(t, config)
	if _, err := peer.seenSerial(nodeEnv(t).Cluster.Dial, "127.0.0.1"); err == nil || !strings.Contains(err.Error(), "certificate") {
		t.Errorf("with the old CA: got %v, want a certificate error", err)
	}
	must(t, os.Rename(renewed.certFile(), trusted))
	mustLoad(t, config)
	if _, err := peer.seenSerial(nodeEnv(t).Cluster.Dial, "127.0.0.1"); err != nil {
		t.Errorf("with the new CA: %v", err)
	}
}
