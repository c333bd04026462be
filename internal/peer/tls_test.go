package peer

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"testing"

	"github.com/caddylock/caddylock/test/testca"
)

func TestPeerThatAnswersAFailedTLSHandshakeIsAlive(t *testing.T) {
	t.Parallel()
	ca := testca.New()
	serving := func(cert tls.Certificate, clients tls.ClientAuthType, version uint16) func(net.Conn) {
		config := &tls.Config{Certificates: []tls.Certificate{cert}, ClientAuth: clients, MaxVersion: version}
		return func(conn net.Conn) { _ = tls.Server(conn, config).Handshake() }
	}
	writing := func(text string) func(net.Conn) {
		return func(conn net.Conn) {
			_, _ = conn.Read(make([]byte, readBuffer))
			_, _ = io.WriteString(conn, text)
		}
	}

	for name, c := range map[string]struct {
		serve func(net.Conn)
		want  Failure
	}{
		"unknown CA":           {serving(testca.New().Issue("b"), tls.NoClientCert, 0), Rejected},
		"wrong name":           {serving(ca.Issue("c"), tls.NoClientCert, 0), Rejected},
		"expired":              {serving(ca.Expired().Issue("b"), tls.NoClientCert, 0), Rejected},
		"alert in TLS 1.2":     {serving(ca.Issue("b"), tls.RequireAnyClientCert, tls.VersionTLS12), Rejected},
		"alert in TLS 1.3":     {serving(ca.Issue("b"), tls.RequireAnyClientCert, tls.VersionTLS13), Rejected},
		"node without TLS":     {writing("E malformed expected a request\n"), Rejected},
		"another protocol":     {writing("HTTP/1.1 400 Bad Request\n"), Silent},
		"proxy without a node": {writing(""), Silent},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newNetwork()
			listener := w.listen(t, "b")
			n := w.newNode(t, "a", "b")
			n.cfg.Dial = func(ctx context.Context, _ string) (net.Conn, error) {
				dialer := tls.Dialer{Config: &tls.Config{RootCAs: testca.Pool(ca), ServerName: "b"}}
				return dialer.DialContext(ctx, "tcp", listener.Addr().String())
			}
			n.start()

			conn, err := listener.Accept()
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			c.serve(conn)
			// Close would reset a connection with unread input, and Windows then discards the answer.
			_ = conn.(*net.TCPConn).CloseWrite()

			if got := n.awaitFailure(t); got.reason != c.want {
				t.Errorf("got %v (%v), want %v", got.reason, got.err, c.want)
			}
		})
	}
}

func TestPeerThatAcceptsOnlyTLSIsAliveForANodeWithout(t *testing.T) {
	t.Parallel()
	w := newNetwork()
	listener := w.listen(t, "b:1")
	n := w.newNode(t, "a", "b:1")
	n.start()

	config := &tls.Config{Certificates: []tls.Certificate{testca.New().Issue("b")}}
	for range 2 {
		conn, err := listener.Accept()
		if err != nil {
			t.Fatal(err)
		}
		_ = tls.Server(conn, config).Handshake()
		_ = conn.Close()
	}

	if got := n.awaitFailure(t); got.reason != Rejected || !errors.Is(got.err, errNeedsTLS) {
		t.Errorf("got %v (%v), want a rejection that names peer_tls", got.reason, got.err)
	}
}

func TestListenerThatHangsUpOnTLSIsAliveIfItAnswersAPlainPing(t *testing.T) {
	t.Parallel()
	for answer, alive := range map[string]bool{"P\n": true, "HTTP/1.1 400 Bad Request\n": false, "": false} {
		dial := func(context.Context, string) (net.Conn, error) {
			near, far := net.Pipe()
			go func() {
				_, _ = far.Read(make([]byte, readBuffer))
				_, _ = io.WriteString(far, answer)
				_ = far.Close()
			}()
			return near, nil
		}

		if err := ExplainTLSFailure(t.Context(), io.EOF, "b:1", dial); isTLSRejection(err) != alive {
			t.Errorf("after the answer %q: got %v, want a rejection: %t", answer, err, alive)
		}
	}
}
