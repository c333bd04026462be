package nodetest

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/test/poll"
)

// dialTimeout limits one connection attempt. During a flood the kernel drops packets and backs off,
// so a new attempt is faster.
const dialTimeout = poll.Timeout / 4

// Dial connects a client to addr, which is host:port, an absolute path or unix/PATH. It retries until
// the server listens.
func Dial(tb testing.TB, addr string) *Caller {
	tb.Helper()
	var sock net.Conn
	poll.UntilNil(tb, func() (err error) {
		sock, err = dialOnce(addr, dialTimeout)
		return err
	})
	return NewCaller(tb, sock)
}

// DialTLS is like [Dial] with TLS. It retries until the server accepts the client.
func DialTLS(tb testing.TB, addr string, config *tls.Config) *Caller {
	tb.Helper()
	var sock net.Conn
	poll.UntilNil(tb, func() (err error) {
		sock, err = TryDialTLS(addr, config)
		return err
	})
	return NewCaller(tb, sock)
}

// TryDialTLS connects once. It also pings, because in TLS 1.3 a client learns that its certificate
// was rejected only when it reads.
func TryDialTLS(addr string, config *tls.Config) (net.Conn, error) {
	network, address := splitNetwork(addr)
	sock, err := tls.DialWithDialer(&net.Dialer{Timeout: dialTimeout}, network, address, config)
	if err != nil {
		return nil, err
	}
	if err := Ping(sock); err != nil {
		_ = sock.Close()
		return nil, err
	}
	return sock, nil
}

// Ping returns an error unless a lock server replies on sock. No other reply may be outstanding.
func Ping(sock net.Conn) error {
	reply, err := callOnce(sock, poll.Timeout, "P")
	if err == nil && reply != "P" {
		return fmt.Errorf("got %q in reply to a ping, want P", reply)
	}
	return err
}

// Ask sends one request on a connection of its own, and returns the first line that arrives. timeout
// bounds each of the dial, the write and the read. Use it to probe a server that may be down.
func Ask(addr string, timeout time.Duration, request string) (string, error) {
	sock, err := dialOnce(addr, timeout)
	if err != nil {
		return "", err
	}
	defer func() { _ = sock.Close() }()
	return callOnce(sock, timeout, request)
}

// callOnce leaves sock without a deadline.
func callOnce(sock net.Conn, timeout time.Duration, request string) (string, error) {
	defer func() { _ = sock.SetDeadline(time.Time{}) }()
	c := Caller{Conn: sock, Reader: bufio.NewReader(sock), Timeout: timeout}
	return c.TryCall(request)
}

func dialOnce(addr string, timeout time.Duration) (net.Conn, error) {
	network, address := splitNetwork(addr)
	return net.DialTimeout(network, address, timeout)
}

func splitNetwork(addr string) (network, address string) {
	path, hasPrefix := strings.CutPrefix(addr, "unix/")
	if hasPrefix || strings.HasPrefix(addr, "/") {
		return "unix", path
	}
	return "tcp", addr
}
