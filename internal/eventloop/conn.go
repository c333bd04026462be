package eventloop

import (
	"context"
	"crypto/tls"
	"net"
	"time"
)

// Output has bytes for a socket.
type Output interface {
	// TryFlush writes what it can without blocking, and leaves the rest to another goroutine.
	TryFlush()
}

// Conn is a connection that an event loop polls. Its methods may be called concurrently, but only
// one Serve or Read may run at a time.
type Conn interface {
	net.Conn
	// CloseWrite shuts down the writing side.
	CloseWrite() error
	// Serve calls ready whenever there is input, until ready returns false or the read deadline
	// passes. ready should call TryRead. It must not block, because the loop's other sockets wait
	// for it.
	Serve(ready func() (more bool))
	// Defer flushes o at the end of the round, together with the other deferred outputs. So their
	// decisions share one write of the journal. Only ready may call Defer.
	Defer(o Output)
	// Offer asks the loop to run an errand after its current round, and reports whether that will happen.
	// The errand may block, for about the expected time. A loop takes only short ones, and passes them
	// to a goroutine if more input is waiting.
	Offer(errand func(), expected time.Duration) (taken bool)
	// Prioritize makes the loop serve this socket soon, however many others are ready. Call it before
	// the first read.
	Prioritize()
	// TryRead reads without blocking. It returns 0 and no error if there is no input.
	TryRead(p []byte) (n int, err error)
	// TryWrite writes without blocking and returns the number of bytes written. The next write must
	// begin with the rest. On a broken connection it returns 0, and Write reports the error.
	TryWrite(p []byte) (n int)
}

// Layered is a connection that may run TLS over a replaceable socket.
type Layered interface {
	net.Conn
	// Layers returns the TLS connection, after its handshake, and the variable through which TLS
	// reaches its socket. Assigning to the variable replaces the socket. Layers returns nil if the
	// connection is not built that way.
	Layers() (above *tls.Conn, below *net.Conn)
}

// TLS is a TLS connection whose socket can move to an event loop.
type TLS struct {
	*tls.Conn
	slot socketSlot
}

// socketSlot holds the replaceable socket under a TLS connection.
type socketSlot struct{ net.Conn }

// NetConn returns the socket.
func (s *socketSlot) NetConn() net.Conn { return s.Conn }

// WithTLS runs TLS over socket. secure should call tls.Client or tls.Server.
func WithTLS(socket net.Conn, secure func(below net.Conn) *tls.Conn) *TLS {
	t := &TLS{slot: socketSlot{socket}}
	t.Conn = secure(&t.slot)
	return t
}

// Secure runs the client's TLS handshake on a connection to addr, and closes the connection if that
// fails. The server name defaults to the host of addr.
func Secure(ctx context.Context, conn net.Conn, addr string, config *tls.Config) (*TLS, error) {
	if config.ServerName == "" {
		config = config.Clone()
		config.ServerName, _, _ = net.SplitHostPort(addr)
	}
	t := WithTLS(conn, func(below net.Conn) *tls.Conn { return tls.Client(below, config) })
	if err := t.HandshakeContext(ctx); err != nil {
		_ = conn.Close()
		return nil, err
	}
	return t, nil
}

// Layers implements [Layered].
func (t *TLS) Layers() (above *tls.Conn, below *net.Conn) { return t.Conn, &t.slot.Conn }
