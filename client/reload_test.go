package client_test

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/internal/neterr"
)

// A reloading server closes its listener, and the kernel resets the connections in the accept
// queue. Their clients consider them established and may have sent requests.
func TestClosingListenerFailsNoCall(t *testing.T) {
	t.Parallel()
	for name, call := range operations() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			closing, next := listenLoopback(t), listenLoopback(t)
			servers := newCluster(t, newFakeNet(), next.Addr().String())
			servers.history.allowForeignTokens = true
			go serveLoopback(next, servers)

			const connections = 2 // to a single address
			var dials atomic.Int64
			waiting := make(chan net.Conn, connections)
			dial := func(ctx context.Context, network, _ string) (net.Conn, error) {
				if dials.Add(1) > connections {
					return new(net.Dialer).DialContext(ctx, network, next.Addr().String())
				}
				conn, err := new(net.Dialer).DialContext(ctx, network, closing.Addr().String())
				waiting <- conn
				return conn, err
			}
			c, err := newClient(t, []string{nodeA}, client.WithDialer(dial))
			if err != nil {
				t.Fatal(err)
			}
			defer func() { _ = c.Close(context.Background()) }()
			result := make(chan error, 1)
			go func() { result <- call(t.Context(), c) }()
			for range connections {
				<-waiting
			}
			witness, err := net.Dial("tcp", closing.Addr().String())
			if err != nil {
				t.Fatal(err)
			}
			defer func() { _ = witness.Close() }()
			_ = closing.Close()
			if _, err := witness.Read(make([]byte, 1)); !neterr.IsReset(err) {
				t.Fatalf("unaccepted connection: got %v, want a reset", err)
			}
			if err := <-result; err != nil && !errors.Is(err, client.ErrNotHeld) {
				t.Errorf("got %v, want nil or ErrNotHeld", err)
			}
		})
	}
}
