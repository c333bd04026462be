//go:build unix

package conformance

import (
	"context"
	"crypto/tls"
	"net"
	"sync"
	"syscall"

	"github.com/caddylock/caddylock/replication"
)

// node is a lock server that can be restarted, and the listener of its proxy.
type node struct {
	number   int
	settings replication.Settings
	// addr is the address of the proxy. front is its listener, or nil while it refuses connections.
	addr  string
	tls   *tls.Config
	front net.Listener
	// server is nil while the node is down.
	server  *replication.Node
	rival   *rival
	serving sync.WaitGroup

	mu sync.Mutex
	// back is the node's own listener, for its proxy, its peers and the rival.
	back  net.Listener
	conns []net.Conn
}

// halfCloser hides the descriptor of a connection. The node would otherwise move it to its event
// loop, where a crash could not close it.
type halfCloser interface {
	net.Conn
	CloseWrite() error
}

func (n *node) start() error {
	back, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	server := replication.NewNode()
	n.mu.Lock()
	n.back, n.server = back, server
	n.mu.Unlock()
	n.serving.Go(func() {
		for conn, err := back.Accept(); err == nil; conn, err = back.Accept() {
			n.track(conn)
			n.serving.Go(func() {
				defer conn.Close()
				_ = server.Serve(struct{ halfCloser }{conn.(halfCloser)}) // A rejected client gets a reply.
			})
		}
	})
	return server.Start(context.Background(), n.settings)
}

func (n *node) track(conn net.Conn) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.conns = append(n.conns, conn); n.back == nil {
		conn.Close()
	}
}

// dial connects to the node without its proxy.
func (n *node) dial() (net.Conn, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.back == nil {
		return nil, syscall.ECONNREFUSED
	}
	return net.Dial("tcp", n.back.Addr().String())
}

func (n *node) refuse() {
	if n.front != nil {
		_ = n.front.Close()
		n.front = nil
	}
}

// kill ends the node as a crash would. The connections close first, so it sends no last replies.
func (n *node) kill() {
	if n.refuse(); n.server == nil {
		return
	}
	n.mu.Lock()
	_ = n.back.Close()
	for _, conn := range n.conns {
		conn.Close()
	}
	n.back, n.conns = nil, nil
	n.mu.Unlock()
	n.server.Kill()
	n.serving.Wait()
	n.server, n.rival = nil, nil
}
