package locktest_test

import (
	"context"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/client/internal/settings"
)

// tap keeps what a client sends on all its connections.
type tap struct {
	mu   sync.Mutex
	sent strings.Builder
}

type tappedConn struct {
	net.Conn
	tap *tap
}

func (c tappedConn) Write(data []byte) (int, error) {
	c.tap.mu.Lock()
	c.tap.sent.Write(data)
	c.tap.mu.Unlock()
	return c.Conn.Write(data)
}

func (t *tap) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, network, addr)
	if err != nil {
		return nil, err
	}
	return tappedConn{conn, t}, nil
}

// failOnWarning is a [settings.Warner].
type failOnWarning struct{ t *testing.T }

func (w failOnWarning) NotDeclared(err error) { w.t.Errorf("the job was not declared: %v", err) }

// This is "caddylock run --any train --monitor 1h". The fake server of package client has no pools.
func TestCommandDeclaresTheJobOfAPoolOfOneKey(t *testing.T) {
	private := settings.ForCommand.(settings.CommandAPI[client.Client, client.Option, client.LockOption, client.MultiLock, client.Holder, client.Waiting])
	var wire tap
	f := overTCP(t, private.AsCommand(settings.Credentials{}, failOnWarning{t}), client.WithDialer(wire.dial))

	_, err := f.locks.AcquireAny(t.Context(), []string{"train"}, client.WithMonitor(time.Hour))
	f.want(err, nil)

	wire.mu.Lock()
	defer wire.mu.Unlock()
	if sent := wire.sent.String(); !strings.Contains(sent, "+monitor=3600 train\n") {
		t.Errorf("the client has sent no declaration:\n%s", sent)
	}
}
