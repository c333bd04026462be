package bench

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"
)

// replyTimeout bounds every wait for a reply.
const replyTimeout = 20 * time.Second

// lineConn is a connection for occasional requests. For load, use a generator.
type lineConn struct {
	net.Conn
	replies *bufio.Reader
}

func dialLineConn(addr string) (*lineConn, error) {
	conn, err := net.DialTimeout("tcp", addr, replyTimeout)
	if err != nil {
		return nil, err
	}
	// Use the smallest buffer, because some benchmarks open thousands of these.
	return &lineConn{conn, bufio.NewReaderSize(conn, 16)}, nil
}

// dialLineConns opens n connections that are closed when the benchmark ends.
func dialLineConns(b *testing.B, addr string, n int) []*lineConn {
	b.Helper()
	conns := make([]*lineConn, n)
	for i := range conns {
		c, err := dialLineConn(addr)
		if err != nil {
			b.Fatalf("opening connection %d of %d: %v", i+1, n, err)
		}
		b.Cleanup(func() { c.Close() })
		conns[i] = c
	}
	return conns
}

// ask sends a line and returns the reply.
func (c *lineConn) ask(line string) (string, error) {
	_ = c.SetDeadline(time.Now().Add(replyTimeout))
	if _, err := io.WriteString(c, line+"\n"); err != nil {
		return "", fmt.Errorf("sending %q: %w", line, err)
	}
	reply, err := c.replies.ReadString('\n')
	if err != nil {
		return "", fmt.Errorf("reading the reply to %q: %w", line, err)
	}
	return strings.TrimSuffix(reply, "\n"), nil
}

// expect sends a line and checks that the reply starts with want.
func (c *lineConn) expect(line, want string) error {
	reply, err := c.ask(line)
	if err == nil && !strings.HasPrefix(reply, want) {
		err = fmt.Errorf("sent %q, got %q, want prefix %q", line, reply, want)
	}
	return err
}
