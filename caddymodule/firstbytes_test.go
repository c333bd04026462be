package caddymodule

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/test/clustertest"
)

// segment is how much of a client's first bytes one Ethernet packet takes. A greeting of
// Go's TLS is longer.
const segment = 1448

// haltingConn is a connection whose first bytes arrive in two parts: the second part leaves
// when the server has read the first one, however long that takes.
type haltingConn struct {
	net.Conn
	// first is the length of the first part; 0 once it was sent.
	first int
}

func (c *haltingConn) Write(p []byte) (int, error) {
	first := c.first
	c.first = 0
	if first == 0 {
		return c.Conn.Write(p)
	}
	if len(p) <= first {
		return 0, fmt.Errorf("the first bytes are %d, too few to send %d of them alone", len(p), first)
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
	local, remote := conn.LocalAddr().(*net.TCPAddr).Port, conn.RemoteAddr().(*net.TCPAddr).Port
	var err error
	for end := time.Now().Add(patience); time.Now().Before(end); time.Sleep(time.Millisecond) {
		var sent, received int
		if sent, received, err = queues(local, remote); err == nil && sent+received == 0 {
			return nil
		}
	}
	return fmt.Errorf("the server does not read the first bytes: %w", cmp.Or(err, errors.New("they wait")))
}

// queues returns how many bytes of a connection between two ports of this machine the
// receiver's system has not acknowledged, and how many its program has not read.
func queues(from, to int) (sent, received int, err error) {
	ends := 0
	for _, name := range []string{"/proc/net/tcp", "/proc/net/tcp6"} {
		table, err := os.ReadFile(name)
		if err != nil {
			return 0, 0, err
		}
		for line := range strings.Lines(string(table)) {
			fields := strings.Fields(line)
			var out, in int
			if _, err := fmt.Sscanf(fields[4], "%x:%x", &out, &in); err != nil {
				continue // the heading
			}
			switch {
			case isBetween(fields, from, to):
				sent, ends = out, ends+1
			case isBetween(fields, to, from):
				received, ends = in, ends+1
			}
		}
	}
	if ends != 2 {
		err = errors.New("the connection has not two ends")
	}
	return sent, received, err
}

// isBetween reports whether a line of the system's table is that end of a connection.
func isBetween(fields []string, local, remote int) bool {
	return strings.HasSuffix(fields[1], fmt.Sprintf(":%04X", local)) && strings.HasSuffix(fields[2], fmt.Sprintf(":%04X", remote))
}

// dialHalting connects, and sends the first bytes in two parts.
func dialHalting(addr string, first int) (net.Conn, error) {
	conn, err := net.DialTimeout("tcp", addr, attempt)
	if err != nil {
		return nil, err
	}
	return &haltingConn{conn, first}, nil
}

// wantLocksInParts acquires and releases on connections whose first bytes arrive in two parts.
// config is nil for a connection in the clear.
func wantLocksInParts(t *testing.T, addr string, config *tls.Config) {
	t.Helper()
	inParts(t, addr, config, wantLocks)
	if config == nil {
		// The shortest first line there is, by which a node asks whether it can be reached.
		speak(t, addr).expect("P", "P")
	}
}

// inParts calls use with such connections.
func inParts(t *testing.T, addr string, config *tls.Config, use func(*speaker)) {
	t.Helper()
	if _, err := os.Stat("/proc/net/tcp6"); err != nil {
		t.Log("not tried in two parts: this system does not tell what a server has read")
		return
	}
	parts := []int{1}
	if config != nil {
		parts = append(parts, segment)
	}
	for _, first := range parts {
		conn, err := dialHalting(addr, first)
		mustDo(t, err)
		if config != nil {
			secured := tls.Client(conn, config)
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			err := secured.HandshakeContext(ctx)
			cancel()
			if err != nil {
				t.Fatalf("a TLS greeting whose first %d bytes arrive alone: %v", first, err)
			}
			conn = secured
		}
		use(speakOver(t, conn))
	}
}

// TestLocksOnAPortForSeveralProtocols serves what the documentation shows for such ports.
func TestLocksOnAPortForSeveralProtocols(t *testing.T) {
	ca := newAuthority(t)
	cert, key := ca.files(ca.issue(serverName))
	tried := 0
	for _, s := range snippets(t) {
		if !strings.HasPrefix(s.text, "@lock lock\n") {
			continue
		}
		tried++
		t.Run(s.place, func(t *testing.T) {
			addr := clustertest.FreeAddr(t)
			run(t, fmt.Sprintf("{\nadmin off\nauto_https disable_redirects\nlayer4 {\n%s {\n%s\n}\n}\n}\nhttps://%s%s {\nbind 127.0.0.1\ntls %s %s\n}\n",
				addr, s.text, serverName, portOf(clustertest.FreeAddr(t)), cert, key))
			wantLocks(speak(t, addr))
			wantLocksInParts(t, addr, nil)
			if strings.Contains(s.text, "\ttls\n") {
				wantLocksInParts(t, addr, &tls.Config{RootCAs: ca.pool(), ServerName: serverName})
			}
		})
	}
	if tried < 3 {
		t.Errorf("the documentation shows %d such ports, want 3", tried)
	}
}
