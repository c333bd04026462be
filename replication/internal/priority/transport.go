package priority

import (
	"net"

	"github.com/caddylock/caddylock/internal/peer"
	"github.com/caddylock/caddylock/replication/internal/priority/logship"
)

// Transport maintains a link to each peer. The simulator replaces the network with its own.
type Transport interface {
	Configure(cfg peer.Config)
	// Accept serves an incoming peer connection until it ends. first is its input so far.
	Accept(conn net.Conn, first []byte) error
	// Close ends all links.
	Close()
}

// LinkEvents is [peer.Handler] for the links of any transport.
type LinkEvents interface {
	Up(l logship.Conn)
	Frame(l logship.Conn, frame []byte) error
	Down(l logship.Conn, err error)
	DialFailed(addr string, why peer.Failure, err error)
	Pull(l logship.Conn, buf []byte, limit int) []byte
}

// NetworkTransport returns the transport over real sockets.
func NetworkTransport(e LinkEvents) Transport { return peer.New(peerHandler{e}) }

type peerHandler struct{ LinkEvents }

func (h peerHandler) Up(l *peer.Link)                           { h.LinkEvents.Up(l) }
func (h peerHandler) Frame(l *peer.Link, frame []byte) error    { return h.LinkEvents.Frame(l, frame) }
func (h peerHandler) Down(l *peer.Link, err error)              { h.LinkEvents.Down(l, err) }
func (h peerHandler) Pull(l *peer.Link, b []byte, n int) []byte { return h.LinkEvents.Pull(l, b, n) }

// AcceptPeer serves an incoming peer connection until it ends. first is its input so far.
func (c *Controller) AcceptPeer(conn net.Conn, first []byte) error {
	c.mu.Lock()
	transport, running, hasPeers := c.transport, c.machine != nil, c.hasPeers()
	c.mu.Unlock()
	switch {
	case hasPeers:
		_ = transport.Accept(conn, first) // The transport logs its errors.
	case running:
		return peer.Refuse(conn, first)
	}
	return nil // A peer that came before the start dials again.
}
