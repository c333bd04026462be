package caddymodule

import (
	"crypto/tls"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/ports"
)

// tlsHandler returns a tls handler that requires a certificate from one of the CAs.
func tlsHandler(cas ...*authority) string {
	var files []string
	for _, ca := range cas {
		files = append(files, ca.certFile())
	}
	return "tls {\nconnection_policy {\nclient_auth {\ntrust_pool file " + strings.Join(files, " ") + "\n}\n}\n}\n"
}

// trusting returns a layer4 server for the clients of the CAs.
func trusting(addr string, cas ...*authority) string {
	return "layer4 {\n" + addr + " {\nroute {\n" + tlsHandler(cas...) + "lock\n}\n}\n}\n"
}

// with returns a Caddyfile with these options in the lock block, and further global options.
func (m *mutualTLS) with(options string, global ...string) string {
	cert, key := m.servers.files(m.servers.issue(serverName))
	return fmt.Sprintf("{\nadmin off\nlock {\ncertificate %s %s\nclient_timeout 1h\n%s\n}\n%s}\n", cert, key, options, strings.Join(global, ""))
}

func (m *mutualTLS) configFor(cert tls.Certificate) *tls.Config {
	return &tls.Config{RootCAs: m.servers.pool(), ServerName: serverName, Certificates: []tls.Certificate{cert}}
}

func (m *mutualTLS) connectTo(addr string, cert tls.Certificate) *nodetest.Caller {
	m.t.Helper()
	return nodetest.DialTLS(m.t, addr, m.configFor(cert))
}

// listFile writes a list of the clients' CA.
func (m *mutualTLS) listFile(revoked ...tls.Certificate) string {
	path := filepath.Join(m.t.TempDir(), "crl.pem")
	replaceFile(m.t, path, m.clients.revoke(revoked...))
	return path
}

// wantReconnect waits until the node has asked each client to reconnect, and has closed its connection.
func wantReconnect(callers ...*nodetest.Caller) {
	for _, c := range callers {
		c.ExpectLines("M - ")
		c.ExpectClosed()
	}
}

// wantRevoked checks that an acquire is refused. The node may ask the client to reconnect first.
func wantRevoked(t *testing.T, who string, c *nodetest.Caller) {
	t.Helper()
	got := c.Call("A 30 try k")
	if strings.HasPrefix(got, "M - ") {
		got = c.Receive()
	}
	if got != "E A cert-revoked k" {
		t.Errorf("%s got %q, want cert-revoked", who, got)
	}
}

func TestRevokedConnectionStaysRevokedWhenItsCAIsRemoved(t *testing.T) {
	m := newMutualTLS(t)
	stolen := m.clients.issue("backup")
	run(t, m.with("crl_file "+m.listFile(), trusting(m.addr, m.clients)))
	early := m.connect(stolen)
	early.Acquire("30", "before")

	mustLoad(t, m.with("crl_file "+m.listFile(stolen), trusting(m.addr, m.clients)))
	late := m.connect(stolen)
	mustLoad(t, m.with("", trusting(m.addr, newAuthority(t))))
	wantRevoked(t, "a connection from before the revocation", early)
	wantRevoked(t, "a connection that has only pinged", late)
}

func TestHandshakeThatOutlastsItsCAGetsNoLock(t *testing.T) {
	m := newMutualTLS(t)
	stolen := m.clients.issue("backup")
	run(t, m.with("crl_file "+m.listFile(stolen), trusting(m.addr, m.clients)))

	// The server has answered the hello by the time it asks for the certificate.
	config := m.configFor(stolen)
	config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		return &stolen, load(m.with("", trusting(m.addr, newAuthority(t))))
	}
	socket, err := tls.Dial("tcp", m.addr, config)
	must(t, err)
	c := nodetest.NewCaller(t, socket)
	c.Expect("A 30 try k", "E A not-ready k")
	c.ExpectClosed()
}

// A list that was wrong for a moment must not end a running job.
func TestCorrectedListRestoresRightsWhileTheCAIsTrusted(t *testing.T) {
	m := newMutualTLS(t)
	cert := m.clients.issue("backup")
	run(t, m.with("", trusting(m.addr, m.clients)))
	job := m.connect(cert)
	token := job.Acquire("3600", "job")

	mustLoad(t, m.with("crl_file "+m.listFile(cert), trusting(m.addr, m.clients)))
	wantRevoked(t, "the job", job)
	m.failToLoad(trusting(m.addr, newAuthority(t)))
	wantRevoked(t, "after a failed reload, the job", job)

	mustLoad(t, m.with("crl_file "+m.listFile(), trusting(m.addr, m.clients, newAuthority(t))))
	job.Release(token, "job")
}

// failToLoad loads a configuration with these global options, and a site whose port is taken.
func (m *mutualTLS) failToLoad(global ...string) {
	m.t.Helper()
	taken, err := net.Listen("tcp", ports.Free(m.t))
	must(m.t, err)
	defer taken.Close()
	if load(m.with("", global...)+"http://"+taken.Addr().String()+" {\nbind 127.0.0.1\n}") == nil {
		m.t.Fatal("the reload succeeded although a port is taken")
	}
}

func TestOnlyTheClientsOfARemovedCAReconnect(t *testing.T) {
	effort.SkipIfQuick(t)
	m := newMutualTLS(t)
	old, kept := m.clients, newAuthority(t)
	second, third := ports.Free(t), ports.Free(t)
	run(t, m.with("", trusting(m.addr, old, kept), trusting(second, old), trusting(third, kept)))
	staying := map[string]*nodetest.Caller{
		"the client of another CA":                m.connect(kept.issue("a")),
		"the client of a listener that keeps it":  m.connectTo(second, old.issue("b")),
		"the client of a listener that has moved": m.connectTo(third, kept.issue("c")),
	}
	leaving := m.connect(old.issue("d"))

	m.failToLoad(trusting(m.addr, old), trusting(second, kept), trusting(third, old))
	mustLoad(t, m.with("", trusting(m.addr, kept, newAuthority(t)), trusting(second, old, newAuthority(t)), trusting(ports.Free(t), kept)))
	wantReconnect(leaving)
	for who, c := range staying {
		if got := c.Call("P"); got != "P" {
			t.Errorf("%s got %q, want no notice", who, got)
		}
	}
}

func TestRemovedCAEndsConnectionsAtEveryKindOfListener(t *testing.T) {
	effort.SkipIfQuick(t)
	m := newMutualTLS(t)
	split, nested, wrapped, keeper := ports.Free(t), ports.Free(t), ports.Free(t), ports.Free(t)
	for name, c := range map[string]struct{ addr, global, site string }{
		"tls in an earlier route": {addr: split, global: "layer4 {\n" + split + " {\nroute {\nTLS}\nroute {\nlock\n}\n}\n}\n"},
		"a subroute beside another listener": {
			addr: nested, global: "layer4 {\n" + nested + " {\nroute {\nsubroute {\nroute {\nTLSlock\n}\n}\n}\n}\n}\n" + trusting(keeper, m.clients),
		},
		"a listener wrapper beside another listener": {
			addr: wrapped, site: "http://" + wrapped + " {\nbind 127.0.0.1\n}\n",
			global: "servers {\nlistener_wrappers {\nlayer4 {\nroute {\nTLSlock\n}\n}\n}\n}\n" + trusting(keeper, m.clients),
		},
	} {
		t.Run(name, func(t *testing.T) {
			config := func(ca *authority) string {
				return m.with("", strings.Replace(c.global, "TLS", tlsHandler(ca), 1)) + c.site
			}
			run(t, config(m.clients))
			open := nodetest.DialTLS(t, c.addr, m.configFor(m.clients.issue("backup")))
			mustLoad(t, config(newAuthority(t)))
			open.ExpectLines("M - ")
		})
	}
}

func TestRotationWithRenewedFilesCostsNoLock(t *testing.T) {
	effort.SkipIfQuick(t)
	m := newMutualTLS(t)
	next := newAuthority(t)
	run(t, m.with("", trusting(m.addr, m.clients, next)))
	certFile, keyFile := m.clients.files(m.clients.issue("backup"))
	locks, err := client.New([]string{m.addr}, client.WithTLSFiles(client.TLSFiles{CA: m.servers.certFile(), Cert: certFile, Key: keyFile, ServerName: serverName}))
	must(t, err)
	defer func() { must(t, locks.Close(t.Context())) }()
	held, err := locks.Acquire(t.Context(), "held", client.WithLease(time.Hour))
	must(t, err)

	newCert, newKey := next.files(next.issue("backup"))
	must(t, os.Rename(newCert, certFile))
	must(t, os.Rename(newKey, keyFile))
	witness := m.connect(m.clients.issue("witness"))
	mustLoad(t, m.with("", trusting(m.addr, next)))
	wantReconnect(witness)
	must(t, held.Release(t.Context()))
}

func TestCAThatLeavesOneOfTwoPoliciesEndsItsConnections(t *testing.T) {
	effort.SkipIfQuick(t)
	m := newMutualTLS(t)
	config := func(ca *authority) string {
		named := "connection_policy {\nmatch {\nsni " + serverName + "\n}\nclient_auth {\ntrust_pool file " + ca.certFile() + "\n}\n}\n"
		return m.with("", strings.Replace(trusting(m.addr, m.clients), "tls {\n", "tls {\n"+named, 1))
	}
	run(t, config(m.clients))
	open := m.connect(m.clients.issue("backup"))
	mustLoad(t, config(newAuthority(t)))
	open.ExpectLines("M - ")
}
