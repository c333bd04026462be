package caddymodule

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/poll"
	"github.com/caddylock/caddylock/test/ports"
)

const serverName = "lock.example.com"

// runFile runs an example Caddyfile with replacements and without an admin endpoint.
func runFile(t *testing.T, path string, oldnew ...string) {
	t.Helper()
	config := configFile(t, path, oldnew...)
	run(t, strings.Replace(config, "{\n", "{\n\tadmin off\n", 1))
}

func TestExampleServesLocks(t *testing.T) {
	addr := ports.Free(t)
	runFile(t, "../caddyfile.example", "127.0.0.1:7301", addr, ":7311", strings.TrimPrefix(ports.Free(t), "127.0.0.1"))
	wantLocks(nodetest.Dial(t, addr))
	wantLocksSplit(t, addr, nil)
}

// A web site can point its own name at 127.0.0.1, and the browser then lets it read the answers.
func TestExampleServesStatusOnlyUnderLoopbackNames(t *testing.T) {
	port := strings.TrimPrefix(ports.Free(t), "127.0.0.1")
	runFile(t, "../caddyfile.example", "127.0.0.1:7301", ports.Free(t), ":7311", port)
	for host, want := range map[string]bool{"127.0.0.1": true, "localhost": true, "other.example": false} {
		browser := nodetest.Dial(t, "127.0.0.1"+port)
		browser.Send("GET /status HTTP/1.0", "Host: "+host+port, "")
		response := strings.Join(browser.ReadToEnd(), "\n")
		if got := strings.Contains(response, `"role"`); got != want {
			t.Errorf("%s: got %q, want a status = %t", host, response, want)
		}
	}
}

func TestLocksOverPlainTCP(t *testing.T) {
	addr := ports.Free(t)
	runFile(t, "../packaging/caddyfiles/plain.caddyfile", "127.0.0.1:7301", addr)
	wantLocks(nodetest.Dial(t, addr))
	wantLocksSplit(t, addr, nil)
}

func TestLocksOverUnixSocket(t *testing.T) {
	dir := ports.SocketDir(t)
	path := filepath.Join(dir, "lock.sock")
	runFile(t, "../packaging/caddyfiles/unix.caddyfile", "/run/caddy/lock.sock", path)
	c := nodetest.Dial(t, path)
	wantLocks(c)
	token := c.Acquire("60", "local")
	if lock, _, _ := currentNode().Lock("local"); lock.Holder.Addr != "unix/"+path {
		t.Errorf("got the holder's address %q, want unix/%s", lock.Holder.Addr, path)
	}
	c.Release(token, "local")

	info, err := os.Stat(path)
	must(t, err)
	if got := info.Mode().Perm(); got != 0o200 && runtime.GOOS != "windows" {
		t.Errorf("the socket has the permissions %o, want 200", got)
	}
}

func TestTLSWithInternalCA(t *testing.T) {
	addr := ports.Free(t)
	runFile(t, "../packaging/caddyfiles/tls-internal.caddyfile", ":7301", addr, ":7443", portOf(ports.Free(t)))
	config := &tls.Config{RootCAs: internalCA(t, os.Getenv("XDG_DATA_HOME")), ServerName: serverName}
	wantLocks(nodetest.DialTLS(t, addr, config))
	wantLocksSplit(t, addr, config)
}

func TestTLSWithoutSNI(t *testing.T) {
	addr := ports.Free(t)
	runFile(t, "../packaging/caddyfiles/tls-internal.caddyfile", ":7301", addr, ":7443", portOf(ports.Free(t)))
	roots := internalCA(t, os.Getenv("XDG_DATA_HOME"))
	wantLocks(nodetest.DialTLS(t, addr, &tls.Config{
		InsecureSkipVerify: true, //nolint:gosec // verified below, against a name that is not sent
		VerifyConnection: func(state tls.ConnectionState) error {
			_, err := state.PeerCertificates[0].Verify(x509.VerifyOptions{
				DNSName: serverName, Roots: roots, Intermediates: intermediates(state),
			})
			return err
		},
	}))
}

func TestTLSWithCertificateFiles(t *testing.T) {
	ca := newAuthority(t)
	cert, key := ca.files(ca.issue(serverName))
	addr := ports.Free(t)
	runFile(t, "../packaging/caddyfiles/tls-files.caddyfile", ":7301", addr,
		"/etc/caddy/lock.pem", cert, "/etc/caddy/lock-key.pem", key)
	config := &tls.Config{RootCAs: ca.pool(), ServerName: serverName}
	wantLocks(nodetest.DialTLS(t, addr, config))
	wantLocksSplit(t, addr, config)
}

// The peer is down, so this node serves alone.
func TestClusterNodeWithTLS(t *testing.T) {
	ca := newAuthority(t)
	cert, key := ca.files(ca.issue("localhost"))
	addr := ports.Free(t)
	t.Setenv("LOCK_SECRET", secretText)
	runFile(t, "../packaging/caddyfiles/cluster-tls.caddyfile", ":7301 {", addr+" {", "lock-a.example.com:7301", "localhost"+portOf(addr),
		"lock-b.example.com:7301", "localhost"+portOf(ports.Free(t)),
		"/etc/caddy/ca.pem", ca.certFile(), "/etc/caddy/lock-a.pem", cert, "/etc/caddy/lock-a-key.pem", key)
	config := &tls.Config{RootCAs: ca.pool(), ServerName: "localhost"}
	dial := func() *nodetest.Caller { return nodetest.DialTLS(t, addr, config) }
	poll.UntilNil(t, func() error {
		if reply := dial().Call("Q k"); !strings.HasPrefix(reply, "Q ") {
			return fmt.Errorf("got %q, want a query reply", reply)
		}
		return nil
	})
	wantLocks(dial())
	wantLocksSplit(t, addr, config)
}

func TestMutualTLSRequiresTrustedCertificate(t *testing.T) {
	ca, clients, others := newAuthority(t), newAuthority(t), newAuthority(t)
	cert, key := ca.files(ca.issue(serverName))
	addr := ports.Free(t)
	runFile(t, "../packaging/caddyfiles/mtls.caddyfile", ":7301", addr, ":7443", portOf(ports.Free(t)),
		"/etc/caddy/lock.pem", cert, "/etc/caddy/lock-key.pem", key, "/etc/caddy/clients-ca.pem", clients.certFile())
	with := func(certs ...tls.Certificate) *tls.Config {
		return &tls.Config{RootCAs: ca.pool(), ServerName: serverName, Certificates: certs}
	}
	wantLocks(nodetest.DialTLS(t, addr, with(clients.issue("client"))))
	wantLocksSplit(t, addr, with(clients.issue("client")))
	for name, certs := range map[string][]tls.Certificate{
		"no certificate":              nil,
		"another CA's certificate":    {others.issue("client")},
		"a certificate of the server": {ca.issue(serverName)},
	} {
		if conn, err := nodetest.TryDialTLS(addr, with(certs...)); err == nil {
			_ = conn.Close()
			t.Errorf("a client with %s was served", name)
		}
	}
}

func TestLocksBesideHTTPS(t *testing.T) {
	addr := ports.Free(t)
	runFile(t, "../packaging/caddyfiles/beside-https.caddyfile", ":443", portOf(addr))
	roots := internalCA(t, os.Getenv("XDG_DATA_HOME"))
	config := &tls.Config{RootCAs: roots, ServerName: serverName}
	wantLocks(nodetest.DialTLS(t, addr, config))
	wantLocks(nodetest.Dial(t, addr))
	wantLocksSplit(t, addr, config)
	wantLocksSplit(t, addr, nil)
	for _, first := range []int{0, 1, segment} {
		wantPage(t, addr, first, &tls.Config{RootCAs: roots, ServerName: "www.example.com"}, "HTTP/2.0 Hello")
	}
}

// wantPage waits until the web server responds with want. A non-zero first splits the client's
// first write there.
func wantPage(t *testing.T, addr string, first int, config *tls.Config, want string) {
	t.Helper()
	dial := func(context.Context, string, string) (net.Conn, error) { return dialSplit(addr, first) }
	transport := &http.Transport{TLSClientConfig: config, ForceAttemptHTTP2: true, DialContext: dial}
	defer transport.CloseIdleConnections()
	client := &http.Client{Transport: transport, Timeout: testTimeout}
	poll.UntilNil(t, func() error {
		got, err := get(client, addr, config.ServerName)
		if err == nil && got != want {
			err = fmt.Errorf("the web server answers %q, want %q", got, want)
		}
		return err
	})
}

func get(client *http.Client, addr, host string) (string, error) {
	request, err := http.NewRequest(http.MethodGet, "https://"+addr, http.NoBody)
	if err != nil {
		return "", err
	}
	request.Host = host
	response, err := client.Do(request)
	if err != nil {
		return "", err
	}
	defer func() { _ = response.Body.Close() }()
	body, err := io.ReadAll(response.Body)
	return response.Proto + " " + string(body), err
}

// internalCA returns the root of Caddy's internal CA under the data directory dir.
func internalCA(t *testing.T, dir string) *x509.CertPool {
	t.Helper()
	pool := x509.NewCertPool()
	poll.UntilNil(t, func() error {
		root, err := os.ReadFile(filepath.Join(dir, "caddy/pki/authorities/local/root.crt"))
		pool.AppendCertsFromPEM(root)
		return err
	})
	return pool
}

func intermediates(state tls.ConnectionState) *x509.CertPool {
	pool := x509.NewCertPool()
	for _, cert := range state.PeerCertificates[1:] {
		pool.AddCert(cert)
	}
	return pool
}
