package caddymodule

import (
	"bufio"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"
)

// dialTimeout limits one connection attempt. During a flood the kernel drops packets and backs off,
// so a new attempt is faster.
const dialTimeout = testTimeout / 4

// rawClient sends and receives protocol lines directly.
type rawClient struct {
	t    *testing.T
	conn net.Conn
	in   *bufio.Reader
}

// connect dials a TCP address or a Unix socket path, retrying until the server listens.
func connect(t *testing.T, addr string) *rawClient {
	t.Helper()
	var conn net.Conn
	eventually(t, func() (err error) {
		conn, err = net.DialTimeout(networkOf(addr), addr, dialTimeout)
		return err
	})
	return newRawClient(t, conn)
}

// connectTLS is like connect with TLS.
func connectTLS(t *testing.T, addr string, config *tls.Config) *rawClient {
	t.Helper()
	var conn net.Conn
	eventually(t, func() (err error) {
		conn, err = dialTLS(addr, config)
		return err
	})
	return newRawClient(t, conn)
}

// dialTLS connects and pings. In TLS 1.3, a client learns that its certificate was rejected only
// when it reads.
func dialTLS(addr string, config *tls.Config) (net.Conn, error) {
	conn, err := tls.DialWithDialer(&net.Dialer{Timeout: dialTimeout}, networkOf(addr), addr, config)
	if err != nil {
		return nil, err
	}
	if err := ping(conn); err != nil {
		_ = conn.Close()
		return nil, err
	}
	return conn, nil
}

// ping checks that the lock server replies on conn.
func ping(conn net.Conn) error {
	_ = conn.SetDeadline(time.Now().Add(testTimeout))
	defer func() { _ = conn.SetDeadline(time.Time{}) }()
	if _, err := io.WriteString(conn, "P\n"); err != nil {
		return err
	}
	reply := make([]byte, 2)
	if _, err := io.ReadFull(conn, reply); err != nil {
		return err
	}
	if string(reply) != "P\n" {
		return fmt.Errorf("ping: got %q, want P", reply)
	}
	return nil
}

func networkOf(addr string) string {
	if strings.HasPrefix(addr, "/") {
		return "unix"
	}
	return "tcp"
}

func newRawClient(t *testing.T, conn net.Conn) *rawClient {
	t.Cleanup(func() { _ = conn.Close() })
	return &rawClient{t: t, conn: conn, in: bufio.NewReader(conn)}
}

// send writes a line.
func (c *rawClient) send(format string, args ...any) {
	c.t.Helper()
	_ = c.conn.SetWriteDeadline(time.Now().Add(testTimeout))
	if _, err := fmt.Fprintf(c.conn, format+"\n", args...); err != nil {
		c.t.Fatalf("sending %q: %v", format, err)
	}
}

// receive returns the next line.
func (c *rawClient) receive() string {
	c.t.Helper()
	line, err := c.next()
	if err != nil {
		c.t.Fatalf("waiting for a line: %v", err)
	}
	return line
}

func (c *rawClient) next() (string, error) {
	_ = c.conn.SetReadDeadline(time.Now().Add(testTimeout))
	line, err := c.in.ReadString('\n')
	return strings.TrimSuffix(line, "\n"), err
}

// ask sends a line and returns the next one.
func (c *rawClient) ask(format string, args ...any) string {
	c.t.Helper()
	c.send(format, args...)
	return c.receive()
}

// expect sends a line and checks the reply.
func (c *rawClient) expect(line, reply string) {
	c.t.Helper()
	if got := c.ask("%s", line); got != reply {
		c.t.Fatalf("%q: got %q, want %q", line, got, reply)
	}
}

// acquire acquires a key that is free, and returns the token.
func (c *rawClient) acquire(key, lease string) uint64 {
	c.t.Helper()
	return c.granted(c.ask("A %s 0 %s", lease, key), key)
}

// granted returns the token in a reply that grants the key.
func (c *rawClient) granted(reply, key string) uint64 {
	c.t.Helper()
	var op, got string
	var token uint64
	if _, err := fmt.Sscanf(reply, "%s %d %s", &op, &token, &got); err != nil || !strings.HasPrefix(op, "A") || got != key {
		c.t.Fatalf("got %q, want a grant of %q", reply, key)
	}
	return token
}

// wantHeld checks that token holds the key. Token 0 means that the key is free.
func (c *rawClient) wantHeld(key string, token uint64) {
	c.t.Helper()
	if got := c.holder(key); got != token {
		c.t.Fatalf("%s is held by token %d, want %d", key, got, token)
	}
}

// holder returns the token that holds the key, 0 for none.
func (c *rawClient) holder(key string) uint64 {
	c.t.Helper()
	reply := c.ask("Q %s", key)
	for strings.HasPrefix(reply, "M ") && strings.Count(reply, " ") == 2 {
		reply = c.receive() // Skip the notice of a new generation.
	}
	var token uint64
	if _, err := fmt.Sscanf(reply, "Q %d ", &token); err != nil {
		c.t.Fatalf("Q %s: got %q, want a query reply", key, reply)
	}
	return token
}

// release releases the key and checks the reply.
func (c *rawClient) release(key string, token uint64) {
	c.t.Helper()
	c.expect(fmt.Sprintf("R %d %s", token, key), fmt.Sprintf("R %d %s", token, key))
}

// wantClosed checks that the server closes the connection without sending anything more.
func (c *rawClient) wantClosed() {
	c.t.Helper()
	line, err := c.next()
	if err == nil || line != "" {
		c.t.Fatalf("got the line %q, want the connection to be closed", line)
	}
	if timeout, ok := errors.AsType[net.Error](err); ok && timeout.Timeout() {
		c.t.Fatal("the server does not close the connection")
	}
}

// wantLocks checks that the client can acquire, query and release a lock.
func wantLocks(c *rawClient) {
	c.t.Helper()
	token := c.acquire("orders/42", "30")
	c.wantHeld("orders/42", token)
	c.release("orders/42", token)
}

// greet sends a hello with a client ID and a connection number.
func (c *rawClient) greet(id string, n int) {
	c.t.Helper()
	if got := c.ask("H %s %d", id, n); !strings.HasPrefix(got, "H lock/1 active - ") {
		c.t.Fatalf("got %q, want an active node's hello reply", got)
	}
}
