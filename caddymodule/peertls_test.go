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
	"syscall"
	"testing"

	"github.com/caddylock/caddylock/test/clustertest"
)

// tlsPeer is a listener with TLS that lets only clients with a certificate in, and
// tells them the number of their certificate.
type tlsPeer struct{ port string }

func newTLSPeer(t *testing.T, cert tls.Certificate, clients *x509.CertPool) *tlsPeer {
	t.Helper()
	listener, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{
		Certificates: []tls.Certificate{cert},
		ClientAuth:   tls.RequireAndVerifyClientCert,
		ClientCAs:    clients,
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go tellCertificate(conn.(*tls.Conn))
		}
	}()
	return &tlsPeer{portOf(listener.Addr().String())}
}

func tellCertificate(conn *tls.Conn) {
	defer func() { _ = conn.Close() }()
	if conn.Handshake() == nil {
		_, _ = fmt.Fprint(conn, conn.ConnectionState().PeerCertificates[0].SerialNumber)
	}
}

// told returns what the peer tells who dials it so.
func (p *tlsPeer) told(dial dialFunc, host string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	conn, err := dial(ctx, host+p.port)
	if err != nil {
		return "", err
	}
	defer func() { _ = conn.Close() }()
	answer, err := io.ReadAll(conn)
	return string(answer), err
}

// peerDialer is how a node with these options dials its peers. The node runs until
// the test ends.
func peerDialer(t *testing.T, lockOptions string, more ...string) dialFunc {
	t.Helper()
	run(t, plain(clustertest.FreeAddr(t), lockOptions, more...))
	return nodeEnv(t).Cluster.Dial
}

func serialOf(t *testing.T, cert tls.Certificate) string {
	t.Helper()
	parsed, err := x509.ParseCertificate(cert.Certificate[0])
	if err != nil {
		t.Fatal(err)
	}
	return parsed.SerialNumber.String()
}

func TestPeersAreReachedWithTLSInBothDirections(t *testing.T) {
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
		if got, err := c.peer.told(dial, c.host); err != nil || got != serialOf(t, client) {
			t.Errorf("with %s in the certificate, the peer tells %q, %v", c.what, got, err)
		}
	}
}

func TestPeersThatCannotBeVerifiedAreNotReached(t *testing.T) {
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
		got, err := peer.told(peerDialer(t, "peer_tls {\n"+options+"\n}"), "127.0.0.1")
		if err == nil {
			t.Errorf("with %s, the peer is reached and tells %q", what, got)
		}
		if errors.Is(err, syscall.ECONNREFUSED) {
			t.Errorf("with %s, the peer counts as dead: %v", what, err)
		}
	}
}

func TestANewClientCertificateIsShownWithoutAReload(t *testing.T) {
	ca := newAuthority(t)
	first, second := ca.issue("lock-a"), ca.issue("lock-a")
	cert, key := ca.files(first)
	peer := newTLSPeer(t, ca.issue(serverName), ca.pool())
	dial := peerDialer(t, fmt.Sprintf("peer_tls {\ntrust_pool file %s\nserver_name %s\nclient_auth %s %s\n}", ca.certFile(), serverName, cert, key))
	wantShown := func(want tls.Certificate) {
		t.Helper()
		if got, err := peer.told(dial, "127.0.0.1"); err != nil || got != serialOf(t, want) {
			t.Fatalf("the peer tells %q, %v, want %s", got, err, serialOf(t, want))
		}
	}
	wantShown(first)
	newCert, newKey := ca.files(second)
	mustDo(t, os.Rename(newCert, cert))
	wantShown(first) // the key does not fit yet
	mustDo(t, os.Rename(newKey, key))
	wantShown(second)
	mustDo(t, os.Remove(cert))
	wantShown(second)
	// One that peers would refuse does not take the place of a good one.
	public, publicKey := ca.files(publicCertificate(ca))
	mustDo(t, errors.Join(os.Rename(public, cert), os.Rename(publicKey, key)))
	wantShown(second)
}

// publicCertificate returns a certificate such as public authorities give: for servers only.
func publicCertificate(ca *authority) tls.Certificate {
	ca.t.Helper()
	key, template := newKey(ca.t), certificate("lock-a")
	template.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
	return tls.Certificate{Certificate: [][]byte{ca.sign(template, ca.cert, key).Raw}, PrivateKey: key}
}

// With such a certificate no peer would let the node in, and both would become active.
func TestACertificateThatClientsMayNotShowIsRefused(t *testing.T) {
	freshFolders(t)
	ca := newAuthority(t)
	cert, key := ca.files(publicCertificate(ca))
	_, err := validating(t, plain("127.0.0.1:7301", "peer_tls {\nclient_auth "+cert+" "+key+"\n}"))
	for _, want := range []string{cert, "lacks the usage clientAuth", "private CA"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("the configuration with a certificate for servers only: %v, want %q", err, want)
		}
	}
}

func TestAClientCertificateThatCaddyManagesIsShown(t *testing.T) {
	ca := newAuthority(t)
	dial := peerDialer(t, fmt.Sprintf("peer_tls {\ntrust_pool file %s\nserver_name %s\nclient_auth lock-a.example.com\n}", ca.certFile(), serverName),
		"skip_install_trust\nlocal_certs")
	peer := newTLSPeer(t, ca.issue(serverName), internalCA(t, os.Getenv("XDG_DATA_HOME")))
	eventually(t, func() error {
		_, err := peer.told(dial, "127.0.0.1")
		return err
	})
}

func TestValidatingObtainsNoClientCertificate(t *testing.T) {
	folder := freshFolders(t)
	config, err := adapt(plain(clustertest.FreeAddr(t), "peer_tls {\nclient_auth lock-a.example.com\n}", "skip_install_trust\nlocal_certs"))
	mustDo(t, err)
	mustDo(t, validate(config))
	for _, file := range filesIn(t, folder) {
		if strings.Contains(file, "lock-a.example.com") {
			t.Errorf("validating wrote %s", file)
		}
	}
}

func TestWhoDoesNotListenRefuses(t *testing.T) {
	for what, options := range map[string]string{"in the clear": "", "with TLS": "peer_tls"} {
		dial := peerDialer(t, options)
		conn, err := dial(t.Context(), clustertest.FreeAddr(t))
		if err == nil {
			_ = conn.Close()
		}
		if !errors.Is(err, syscall.ECONNREFUSED) {
			t.Errorf("%s, dialling nobody: %v, want that the connection is refused", what, err)
		}
	}
}

func TestAPeerThatStopsInTheHandshakeIsGivenUpWithTheContext(t *testing.T) {
	dial := peerDialer(t, "peer_tls")
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	mustDo(t, err)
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
		t.Errorf("dialling a peer that says nothing: %v, want the context's error", err)
	}
}

// A file with the certificates to trust is read with the configuration.
func TestANewTrustPoolCountsAfterAReload(t *testing.T) {
	old, renewed := newAuthority(t), newAuthority(t)
	cert, key := old.files(old.issue("lock-a"))
	peer := newTLSPeer(t, renewed.issue(serverName), old.pool())
	trusted := filepath.Join(t.TempDir(), "ca.pem")
	mustDo(t, os.Rename(old.certFile(), trusted))
	config := plain(clustertest.FreeAddr(t), fmt.Sprintf("peer_tls {\ntrust_pool file %s\nserver_name %s\nclient_auth %s %s\n}", trusted, serverName, cert, key))
	run(t, config)
	if _, err := peer.told(nodeEnv(t).Cluster.Dial, "127.0.0.1"); err == nil || !strings.Contains(err.Error(), "certificate") {
		t.Errorf("with the old CA: %v", err)
	}
	mustDo(t, os.Rename(renewed.certFile(), trusted))
	mustLoad(t, config)
	if _, err := peer.told(nodeEnv(t).Cluster.Dial, "127.0.0.1"); err != nil {
		t.Errorf("with the new CA: %v", err)
	}
}
