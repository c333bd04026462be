//go:build unix

package processtest

import (
	"crypto/tls"
	"encoding/pem"
	"errors"
	"io"
	"net"
	"net/http/httptest"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/testca"
)

// forward proxies the listener's connections to the shell's server.
func (s *shell) forward(listener net.Listener) {
	s.t.Cleanup(func() { _ = listener.Close() })
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go s.join(conn)
		}
	}()
}

func (s *shell) join(conn net.Conn) {
	defer func() { _ = conn.Close() }()
	server, err := net.Dial("tcp", s.addr)
	if err != nil {
		return
	}
	defer func() { _ = server.Close() }()
	go func() {
		_, _ = io.Copy(server, conn)
		_ = server.Close()
	}()
	_, _ = io.Copy(conn, server)
}

// serveTLS starts the server, and a TLS listener in front of it. ca is the file with its certificate.
func (s *shell) serveTLS() (addr, ca string) {
	s.t.Helper()
	s.serve()
	web := httptest.NewTLSServer(nil) // Provides a certificate for 127.0.0.1 and example.com.
	defer web.Close()
	listener, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: web.TLS.Certificates})
	if err != nil {
		s.t.Fatal(err)
	}
	s.forward(listener)
	ca = s.Path("ca.pem")
	text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: web.Certificate().Raw})
	if err := os.WriteFile(ca, text, 0o600); err != nil {
		s.t.Fatal(err)
	}
	return listener.Addr().String(), ca
}

func TestProcessSpeaksTLS(t *testing.T) {
	s := newShell(t)
	addr, ca := s.serveTLS()
	if out, _ := s.want(0, "query", "--addr", addr, "--ca", ca, "k"); out != "k free\n" {
		t.Errorf("query: got %q", out)
	}
	s.want(0, "query", "--addr", addr, "--ca", ca, "--server-name", "example.com", "k")
	s.want(0, "bench", "--addr", addr, "--ca", ca, "--workload", "1x1", "--duration", "10ms")
}

func TestProcessTLSMistakesAreExplained(t *testing.T) {
	s := newShell(t)
	addr, ca := s.serveTLS()
	fill := strings.NewReplacer("TLS_ADDR", addr, "CA_FILE", ca)
	const (
		query = "query k --unavailable-after 0"
		bench = "bench --workload 1x1 --duration 10ms"

		withoutCA   = " --addr TLS_ADDR --tls"
		wrongName   = " --addr TLS_ADDR --ca CA_FILE --server-name other.org"
		withoutTLS  = " --addr TLS_ADDR"
		needlessTLS = " --tls"
	)
	var commands sync.WaitGroup // Each query tries for a second.
	for args, parts := range map[string][]string{
		query + withoutCA:    {"certificate", "set --ca "},
		query + wrongName:    {"other.org", "set --server-name "},
		query + withoutTLS:   {"may expect TLS", "pass --tls"},
		query + needlessTLS:  {"does not speak TLS"},
		"ping" + withoutCA:   {"set --ca "},
		"ping" + wrongName:   {"set --server-name "},
		"ping" + withoutTLS:  {"may expect TLS"},
		"ping" + needlessTLS: {"does not speak TLS"},
		bench + withoutTLS:   {"may expect TLS"},
		bench + needlessTLS:  {"does not speak TLS"},
	} {
		commands.Go(func() {
			s.subtest(args, func(s *shell) {
				_, stderr := s.want(69, strings.Fields(fill.Replace(args))...)
				wantParts(s.t, stderr, parts...)
			})
		})
	}
	commands.Wait()
}

func TestProcessSpeaksOverAUnixSocket(t *testing.T) {
	s := newShell(t)
	s.serve()
	path := s.Path("s")
	listener, err := net.Listen("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	s.forward(listener)
	s.want(0, "run", "--addr", "unix/"+path, "k", "--", "true")
	s.want(0, "bench", "--addr", "unix/"+path, "--workload", "1x1", "--duration", "10ms")
}

func TestProcessFailedReleaseIsWarning(t *testing.T) {
	effort.SkipUnlessFull(t, "waits for 10 seconds")
	s := newShell(t)
	server := s.serve()
	cmd := s.startRun("k", []string{"--lease", "10m", "--unavailable-after", "5s"}, `trap 'exit 4' USR1; echo begun; while :; do sleep 0.05; done`)
	server.Kill()
	_ = cmd.Process.Signal(syscall.SIGUSR1)
	s.wantExit(cmd, 4)
	if !s.printed("k", "warning: could not release the lock") {
		t.Error("the wrapper does not warn")
	}
}

func TestProcessRunReconnectsWithRenewedCertificates(t *testing.T) {
	s := newShell(t)
	s.serve()
	oldCA, newCA := testca.New(), testca.New()
	ca, cert, key := s.Path("ca"), s.Path("cert"), s.Path("key")
	var trusted atomic.Pointer[testca.CA]
	switchTo := func(issuer *testca.CA) {
		if err := errors.Join(testca.WriteRoots(ca, issuer), issuer.IssueFiles("127.0.0.1", cert, key)); err != nil {
			t.Fatal(err)
		}
		trusted.Store(issuer)
	}
	var oldConns sync.Map
	listener, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		oldConns.Store(hello.Conn, nil)
		issuer := trusted.Load()
		return &tls.Config{
			Certificates: []tls.Certificate{issuer.Issue("127.0.0.1")},
			ClientAuth:   tls.RequireAndVerifyClientCert, ClientCAs: testca.Pool(issuer),
		}, nil
	}})
	if err != nil {
		t.Fatal(err)
	}
	switchTo(oldCA)
	s.forward(listener)
	run := s.startRun("k", []string{"--addr", listener.Addr().String(), "--ca", ca, "--cert", cert, "--key", key, "--lease", "1h"},
		`trap 'exit 3' TERM; echo begun; while :; do sleep 0.05; done`)
	switchTo(newCA)
	for conn := range oldConns.Range {
		_ = conn.(net.Conn).Close()
	}
	_ = run.Process.Signal(syscall.SIGTERM)
	s.wantExit(run, 3)
	if !s.isFree("k") {
		t.Error("the wrapper could not reconnect to release the lock")
	}
}
