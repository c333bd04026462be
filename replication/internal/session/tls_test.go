package session_test

import (
	"crypto/tls"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/caddylock/caddylock/internal/eventloop"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/test/nodetest"
)

// withAndWithoutTLS runs test over plain TCP and over TLS. Its connections have small buffers.
func withAndWithoutTLS(t *testing.T, test func(t *testing.T, connect func(h *hosttest.Host) hosttest.HalfCloser)) {
	secure := newTLS()
	t.Run("without TLS", func(t *testing.T) {
		t.Parallel()
		test(t, func(h *hosttest.Host) hosttest.HalfCloser {
			client, sock := narrowPair(t)
			h.Serve(sock)
			return client
		})
	})
	t.Run("with TLS", func(t *testing.T) {
		t.Parallel()
		test(t, func(h *hosttest.Host) hosttest.HalfCloser {
			client, sock := narrowPair(t)
			secured, above := secure(t, client, sock)
			h.Serve(above)
			return secured
		})
	})
}

// newTLS returns a function that wraps both ends of a connection in TLS.
func newTLS() func(t *testing.T, client, server net.Conn) (*tls.Conn, *eventloop.TLS) {
	identity := httptest.NewTLSServer(nil)
	identity.Close()
	trusting := identity.Client().Transport.(*http.Transport).TLSClientConfig.Clone()
	trusting.ServerName = "example.com"
	config := &tls.Config{Certificates: identity.TLS.Certificates}
	return func(t *testing.T, client, server net.Conn) (*tls.Conn, *eventloop.TLS) {
		t.Helper()
		above := eventloop.WithTLS(server, func(below net.Conn) *tls.Conn { return tls.Server(below, config) })
		handshake := make(chan error)
		go func() { handshake <- above.Handshake() }()
		secured := tls.Client(client, trusting)
		_ = secured.Handshake() // The server reports any failure.
		if err := <-handshake; err != nil {
			t.Fatal(err)
		}
		return secured, above
	}
}

// narrowPair returns both ends of a TCP connection. The server's write buffer is small.
func narrowPair(t *testing.T) (client, server *net.TCPConn) {
	t.Helper()
	client, server = nodetest.TCPPair(t)
	_ = server.SetWriteBuffer(1 << 12)
	return client, server
}
