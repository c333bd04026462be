package caddymodule

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"runtime"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/poll"
	"github.com/caddylock/caddylock/test/ports"
)

// segment is the TCP payload of one Ethernet frame. Go's ClientHello is longer.
const segment = 1448

// splitConn splits its first write in two. It sends the second part only after the server has read
// the first.
type splitConn struct {
	net.Conn
	// first is the length of the first part; 0 once it was sent.
	first int
}

func (c *splitConn) Write(p []byte) (int, error) {
	first := c.first
	c.first = 0
	if first == 0 {
		return c.Conn.Write(p)
	}
	if len(p) <= first {
		return 0, fmt.Errorf("cannot split a write of %d bytes at %d", len(p), first)
	}
	if n, err := c.Conn.Write(p[:first]); err != nil {
		return n, err
	}
	if err := awaitRead(c.Conn); err != nil {
		return first, err
	}
	n, err := c.Conn.Write(p[first:])
	return first + n, err
}

// awaitRead waits until the server has read all that was sent.
func awaitRead(conn net.Conn) error {
	return poll.Within(context.Background(), testTimeout, func() error { return checkAllRead(conn) })
}

// dialSplit returns a splitConn to addr. Outside Linux it returns a plain connection, because the test
// cannot see there what the server has read.
func dialSplit(addr string, first int) (net.Conn, error) {
	conn, err := net.DialTimeout("tcp", addr, dialTimeout)
	if err != nil {
		return nil, err
	}
	if runtime.GOOS != "linux" {
		return conn, nil
	}
	return &splitConn{conn, first}, nil
}

// wantLocksSplit runs wantLocks on connections whose first bytes arrive in two parts. config is nil
// for plain TCP.
func wantLocksSplit(t *testing.T, addr string, config *tls.Config) {
	t.Helper()
	withSplitConns(t, addr, config, wantLocks)
	if config == nil {
		// A ping is the shortest first line. Nodes send it to check their own address.
		nodetest.Dial(t, addr).Expect("P", "P")
	}
}

// withSplitConns calls use with a connection for each split point.
func withSplitConns(t *testing.T, addr string, config *tls.Config, use func(*nodetest.Caller)) {
	t.Helper()
	parts := []int{1}
	if config != nil {
		parts = append(parts, segment)
	}
	for _, first := range parts {
		conn, err := dialSplit(addr, first)
		must(t, err)
		if config != nil {
			secured := tls.Client(conn, config)
			ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
			err := secured.HandshakeContext(ctx)
			cancel()
			if err != nil {
				t.Fatalf("ClientHello split at %d bytes: %v", first, err)
			}
			conn = secured
		}
		use(nodetest.NewCaller(t, conn))
	}
}

func TestSharedPortSnippetsServeLocks(t *testing.T) {
	ca := newAuthority(t)
	cert, key := ca.files(ca.issue(serverName))
	tried := 0
	for _, s := range snippets(t) {
		if !strings.HasPrefix(s.text, "@lock lock\n") {
			continue
		}
		tried++
		t.Run(s.position, func(t *testing.T) {
			addr := ports.Free(t)
			run(t, fmt.Sprintf("{\nadmin off\nauto_https disable_redirects\nlayer4 {\n%s {\n%s\n}\n}\n}\nhttps://%s%s {\nbind 127.0.0.1\ntls %s %s\n}\n",
				addr, s.text, serverName, portOf(ports.Free(t)), cert, key))
			wantLocks(nodetest.Dial(t, addr))
			wantLocksSplit(t, addr, nil)
			if strings.Contains(s.text, "\ttls\n") {
				wantLocksSplit(t, addr, &tls.Config{RootCAs: ca.pool(), ServerName: serverName})
			}
		})
	}
	if tried < 2 {
		t.Errorf("got %d snippets that start with '@lock lock', want at least 2", tried)
	}
}
