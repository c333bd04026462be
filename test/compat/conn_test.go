package compat

import (
	"bufio"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/test/clustertest"
)

// lineConn is a raw protocol connection.
type lineConn struct {
	t    *testing.T
	conn net.Conn
	in   *bufio.Reader
}

func dial(t *testing.T, n *clustertest.Node) *lineConn {
	t.Helper()
	conn, err := net.Dial("tcp", n.Addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	_ = conn.SetDeadline(time.Now().Add(clustertest.Timeout))
	return &lineConn{t, conn, bufio.NewReader(conn)}
}

func (c *lineConn) send(line string) {
	if _, err := fmt.Fprintf(c.conn, "%s\n", line); err != nil {
		c.t.Fatal(err)
	}
}

func (c *lineConn) ask(line string) string {
	c.send(line)
	reply, err := c.in.ReadString('\n')
	if err != nil {
		c.t.Fatalf("reply to %s: got %q, %v", line, reply, err)
	}
	return strings.TrimSuffix(reply, "\n")
}

// seedLocks acquires the key "held" as a known identity and queues two waiters for it. It also
// acquires a key that is not valid UTF-8.
func seedLocks(t *testing.T, n *clustertest.Node) {
	t.Helper()
	holder, waiter, plain := dial(t, n), dial(t, n), dial(t, n)
	holder.ask("H holder.......... 1 " + accessToken)
	holder.ask("A#1 600 0 held")
	holder.ask("A#2 600 0 \xff")
	waiter.ask("H waiter.......... 1")
	waiter.send("A#1 600 2000000000 held") // The recorded wait must last for years.
	plain.send("A 600 0 held")
	clustertest.Eventually(t, func() error {
		if status := dial(t, n).ask("Q held"); !strings.HasSuffix(status, " 2 held") {
			return fmt.Errorf("got %q, want two waiters", status)
		}
		return nil
	})
}

// seedSharedLocks fills the semaphore "pool/a" and queues a reader for it. Two readers hold "pool/b".
func seedSharedLocks(t *testing.T, n *clustertest.Node) {
	t.Helper()
	holder, waiter := dial(t, n), dial(t, n)
	holder.ask("H job.host.aaaaaaaaaaaaaaaaaaaaaa 1 " + accessToken)
	for _, request := range []string{"A#1 600/2 0 pool/a", "A#2 600/3 0 pool/a", "A#3 600/* 0 pool/b", "A#4 600/* 0 pool/b"} {
		holder.ask(request)
	}
	waiter.ask("H reader.host.aaaaaaaaaaaaaaaaaaaaaa 1")
	waiter.send("A#1 600/* 2000000000 pool/a")
	clustertest.Eventually(t, func() error {
		if status := holder.ask("Q pool/a"); !strings.HasSuffix(status, " 1 pool/a") {
			return fmt.Errorf("got %q, want a waiter", status)
		}
		return nil
	})
}
