package replication

import (
	"context"
	"errors"
	"io"
	"net"
	"net/netip"

	"github.com/caddylock/caddylock/replication/access"
	"github.com/caddylock/caddylock/replication/internal/session"
)

// Caller is the client on whose behalf a front end connects. The node trusts both fields. The zero
// value is an anonymous client inside the process.
//
// An access token goes into the hello, as on every connection. The Go client sends it with
// WithAccessToken. A front end that writes the hello itself must check the token with
// wire.IsAccessToken, because a line break in it would start another request.
type Caller struct {
	// Addr is the client's address in logs and the audit trail, and decides which network the
	// connection counts for. Its port may be 0. Without an address, the client appears as "memory".
	Addr netip.AddrPort
	// Certificate is the certificate that the client presented to the front end, or nil.
	// Revocation lists apply to it only if it implements [Chained].
	Certificate access.Certificate
}

// MemoryConn is the client's end of a connection from [Node.Connect]. It supports deadlines, and
// buffers 256 KiB in each direction. A client that sends more than that must read meanwhile.
type MemoryConn interface {
	// Close does not block. The node still reads the requests that were written before it.
	net.Conn
	// CloseWrite ends the requests. The node sends its last replies and then closes.
	CloseWrite() error
	// Wait blocks until the node has finished with the connection, which follows a close by either
	// side. It returns the error that [Node.Serve] would return, such as [ErrTooManyConnections].
	Wait() error
}

// Connect returns a connection in memory that speaks the lock protocol. It is the way in for a
// front end in the node's process. The node treats it like a connection from the network: limits,
// access rules, revocation lists, quotas and the audit trail apply, and replies wait for the journal
// and the other nodes. But it never accepts a peer on it.
//
// Connect does not block. A full or stopped node refuses the first request, and a standby answers
// with the address of the active node. The caller must close the connection.
func (n *Node) Connect(caller Caller) MemoryConn {
	var addr net.Addr = memoryAddr{}
	if caller.Addr.IsValid() {
		// A zone can be any text, and the address is stored with each lock.
		addr = net.TCPAddrFromAddrPort(netip.AddrPortFrom(caller.Addr.Addr().WithZone(""), caller.Addr.Port()))
	}
	near, far := session.NewPipe(addr, memoryAddr{})
	conn := &clientEnd{PipeEnd: near, done: make(chan struct{})}
	go func() {
		defer close(conn.done)
		defer func() { _ = far.Close() }()
		var fromPeer []byte
		if fromPeer, conn.err = n.sessions.Serve(nodeEnd{far, caller.Certificate}); fromPeer != nil {
			conn.err = errPeerInMemory
			_, _ = io.WriteString(far, "E malformed "+conn.err.Error()+"\n")
		}
	}()
	return conn
}

// Dialer returns [Node.Connect] as a function for the Go client's WithDialer. The function ignores
// the address, so the client reaches only this node, and gets no lock while this node is a standby.
// To follow the active node, write a dialer that calls Connect only for this node's address.
func (n *Node) Dialer(caller Caller) func(ctx context.Context, network, addr string) (net.Conn, error) {
	return func(context.Context, string, string) (net.Conn, error) { return n.Connect(caller), nil }
}

var errPeerInMemory = errors.New("this connection is for clients; a peer must use the lock port")

type clientEnd struct {
	*session.PipeEnd
	// err is set before done is closed.
	err  error
	done chan struct{}
}

func (c *clientEnd) Wait() error {
	<-c.done
	return c.err
}

type nodeEnd struct {
	*session.PipeEnd
	certificate access.Certificate
}

// ClientCertificate implements [Certified].
func (e nodeEnd) ClientCertificate() access.Certificate { return e.certificate }

// Write discards the replies to a client that has closed. An error would end the session before
// it has read the client's last requests, which are often releases.
func (e nodeEnd) Write(replies []byte) (int, error) {
	if n, err := e.PipeEnd.Write(replies); !errors.Is(err, io.ErrClosedPipe) {
		return n, err
	}
	return len(replies), nil
}

// memoryAddr is the address of an end that has no other.
type memoryAddr struct{}

func (memoryAddr) Network() string { return "memory" }
func (memoryAddr) String() string  { return "memory" }

// DialActive returns a connection to the active node.
func (n *Node) DialActive(_ context.Context, caller Caller) (net.Conn, error) {
	return n.Connect(caller), nil
}
