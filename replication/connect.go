package replication

import (
	"context"
	"errors"
	"io"
	"net"
	"net/netip"

	"github.com/caddylock/caddylock/replication/access"
	"github.com/caddylock/caddylock/replication/internal/quota"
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
func (n *Node) Connect(caller Caller) MemoryConn { return n.connect(caller, false) }

// DialActive is like [Node.Connect], but the connection leads to the active node, wherever that is.
// A standby relays it, with the caller's address and certificate. The certificate must then be one
// from the plugin's CallerOf. While no active node is known, this node buffers the requests.
//
// After a redirect, a not-ready or the end of the connection, dial again and resend. The connection
// ends as soon as this node learns that another has replaced the active node, so its client need not
// ping. Close does not block, and the requests written before it are still read.
//
// A stopped node still reaches the other nodes. If it has none, the error is [ErrStopped].
func (n *Node) DialActive(ctx context.Context, caller Caller) (net.Conn, error) {
	if conn, err := n.relaysOut.Dial(ctx, caller.Addr, caller.Certificate); conn != nil || err != nil {
		return conn, err
	}
	return n.connect(caller, true), nil
}

func (n *Node) connect(caller Caller, supervised bool) MemoryConn {
	near, far := session.NewPipe(session.ClientAddr(caller.Addr), session.MemoryAddr{})
	conn := &clientEnd{PipeEnd: near, done: make(chan struct{})}
	go func() {
		defer close(conn.done)
		defer func() { _ = far.Close() }()
		conn.err = n.serveCaller(nodeEnd{far, caller.Certificate, supervised})
	}()
	return conn
}

// serveRelayed serves a connection from another node's DialActive.
func (n *Node) serveRelayed(conn session.HalfCloser, certificate access.Certificate) {
	_ = n.serveCaller(nodeEnd{conn, certificate, true}) // The client has received the refusal.
}

func (n *Node) serveCaller(conn nodeEnd) error {
	fromPeer, err := n.sessions.Serve(conn)
	if fromPeer != nil {
		err = errPeerInMemory
		_, _ = io.WriteString(conn, "E malformed "+err.Error()+"\n")
	}
	return err
}

// Dialer returns [Node.Connect] as a function for the Go client's WithDialer. The function ignores
// the address, so the client reaches only this node, and gets no lock while this node is a standby.
// To follow the active node, use [Node.DialActive].
func (n *Node) Dialer(caller Caller) func(ctx context.Context, network, addr string) (net.Conn, error) {
	return func(context.Context, string, string) (net.Conn, error) { return n.Connect(caller), nil }
}

// FrontEndMemory lets a front end count its own memory in the node's budget.
type FrontEndMemory = quota.FrontEndMemory

// FrontEndMemory returns the part of the memory budget that all front ends share.
func (n *Node) FrontEndMemory() *FrontEndMemory { return n.ledger.FrontEndMemory() }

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
	session.HalfCloser
	certificate access.Certificate
	supervised  bool
}

// IsSupervised implements [session.Supervised].
func (e nodeEnd) IsSupervised() bool { return e.supervised }

// ClientCertificate implements [Certified].
func (e nodeEnd) ClientCertificate() access.Certificate { return e.certificate }

// Write discards the replies to a client that has closed. An error would end the session before
// it has read the client's last requests, which are often releases.
func (e nodeEnd) Write(replies []byte) (int, error) {
	if n, err := e.HalfCloser.Write(replies); !errors.Is(err, io.ErrClosedPipe) {
		return n, err
	}
	return len(replies), nil
}
