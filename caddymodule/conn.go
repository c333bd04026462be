package caddymodule

import (
	"crypto/tls"
	"errors"
	"net"
	"syscall"

	"github.com/mholt/caddy-l4/layer4"
	"github.com/mholt/caddy-l4/modules/l4tls"

	"github.com/caddylock/caddylock/caddymodule/internal/admission"
	"github.com/caddylock/caddylock/internal/clientcert"
	"github.com/caddylock/caddylock/internal/eventloop"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/access"
)

// gatedConn is a connection whose admission slot the node updates, and whose CAs it follows.
type gatedConn struct {
	nodeConn
	*admission.Slot
	*connTrust
}

// nodeConn adapts a layer4 connection to the optional interfaces that the node uses. Reads go
// through layer4, which replays the bytes that matchers have prefetched.
type nodeConn struct{ *layer4.Connection }

// Buffered returns the number of prefetched bytes that Read returns before it uses the socket.
func (nc nodeConn) Buffered() int { return len(nc.MatchingBytes()) }

// Layers returns the TLS connection and a pointer to the socket beneath it, for the event loop.
// above is nil unless there is exactly one TLS layer, directly on a layer4 connection.
//
// Reliance: layer4 keeps the nesting of its connections. An event loop has to replace the socket. See
// TestLayersFindsSocketBeneathTLS.
func (nc nodeConn) Layers() (above *tls.Conn, below *net.Conn) {
	cx := nc.Connection
	for {
		switch c := cx.Conn.(type) {
		case *layer4.Connection:
			cx = c
		case *tls.Conn:
			inner, ok := c.NetConn().(*layer4.Connection)
			if !ok || above != nil {
				return nil, nil
			}
			above, cx = c, inner
		default:
			return above, &cx.Conn
		}
	}
}

// ClientCertificate implements [replication.Certified].
func (nc nodeConn) ClientCertificate() access.Certificate {
	return clientcert.FromTLS(tlsState(nc.Connection))
}

// tlsState returns the state of the connection's handshake, which is empty without TLS.
func tlsState(cx *layer4.Connection) *tls.ConnectionState {
	if states := l4tls.GetConnectionStates(cx); len(states) > 0 {
		return states[0]
	}
	return new(tls.ConnectionState)
}

// unwrap returns the first connection beneath the layer4 wrappers, usually TLS or the socket.
func (nc nodeConn) unwrap() net.Conn {
	conn := nc.Conn
	for {
		cx, ok := conn.(*layer4.Connection)
		if !ok {
			return conn
		}
		conn = cx.Conn
	}
}

// CloseWrite closes the sending side, through TLS if the connection uses it.
func (nc nodeConn) CloseWrite() error {
	if c, ok := nc.unwrap().(interface{ CloseWrite() error }); ok {
		return c.CloseWrite()
	}
	return errors.ErrUnsupported
}

// SyscallConn returns the socket, unless a layer such as TLS is in between. Bytes written directly
// to it are missing from the total that layer4 logs when the connection ends.
func (nc nodeConn) SyscallConn() (syscall.RawConn, error) {
	if c, ok := nc.unwrap().(syscall.Conn); ok {
		return c.SyscallConn()
	}
	return nil, errors.ErrUnsupported
}

// Interface guards
var (
	_ replication.Gated     = gatedConn{}
	_ replication.Verified  = gatedConn{}
	_ replication.Certified = nodeConn{}
	_ eventloop.Layered     = nodeConn{}
	_ syscall.Conn          = nodeConn{}
)
