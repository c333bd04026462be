package client_test

import (
	"fmt"
	"io"
	"net"
	"os"
	"runtime/debug"
	"testing"

	"github.com/caddylock/caddylock/test/environ"
	"github.com/caddylock/caddylock/test/leaks"
)

// TestMain starts a fake server for the examples and puts its address in LOCK_ADDR.
func TestMain(m *testing.M) {
	environ.Isolate()
	// The tests open thousands of connections over a small live heap, so collection dominates.
	debug.SetGCPercent(400)
	sock, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		fmt.Fprintln(os.Stderr, "listening for the examples:", err)
		os.Exit(1)
	}
	addr := sock.Addr().String()
	if err := os.Setenv("LOCK_ADDR", addr); err != nil {
		fmt.Fprintln(os.Stderr, "setting LOCK_ADDR for the examples:", err)
		os.Exit(1)
	}
	go serveLoopback(sock, newCluster(violationPrinter{}, newFakeNet(), addr))
	leaks.Main(m)
}

// serveLoopback passes the connections of a TCP listener to the only node of c.
func serveLoopback(l net.Listener, c *cluster) {
	addr := l.Addr().String()
	for {
		sock, err := l.Accept()
		if err != nil {
			return
		}
		go bridge(sock, c.net.newLink(addr), c.nodes[addr].serve)
	}
}

// bridge copies between a socket and a fakeLink until either closes.
func bridge(sock net.Conn, l *fakeLink, serve func(*fakeLink)) {
	go serve(l)
	go func() {
		_, _ = io.Copy(l.client, sock)
		_ = l.client.Close()
	}()
	_, _ = io.Copy(sock, l.client)
	_ = sock.Close()
}

// violationPrinter prints protocol violations to standard output, which fails the running example.
type violationPrinter struct{ testing.TB }

func (violationPrinter) Helper() {}

func (violationPrinter) Errorf(format string, args ...any) { fmt.Printf(format+"\n", args...) }
