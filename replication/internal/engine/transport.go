package engine

import (
	"errors"
	"net"

	"github.com/caddylock/caddylock/internal/peer"
	"github.com/caddylock/caddylock/replication/config"
	"github.com/caddylock/caddylock/replication/internal/env"
)

// Transport maintains a link to each peer. The simulator replaces the network with its own.
type Transport interface {
	Configure(cfg peer.Config)
	// Accept serves an incoming peer connection until it ends. first is its input so far.
	Accept(conn net.Conn, first []byte) error
	// Close ends all links.
	Close()
}

// Conn is an authenticated connection to a peer, such as a [peer.Link]. It pulls its output from
// [LinkEvents]. Its methods never block, and all but Send may be called under any mutex.
type Conn interface {
	// Addr returns the peer's address.
	Addr() string
	// Wake signals that there is output.
	Wake()
	// WakeSoon signals output that may wait a moment for more.
	WakeSoon()
	// Send is like Wake, but may pull and write before it returns.
	Send()
	// Answer is like Wake, for a short answer to the frame being handled.
	Answer()
	// Close ends the connection soon.
	Close(reason error)
}

// Reasons for closing a [Conn].
var (
	ErrReconfigured = errors.New("reconnecting after a configuration change")
	ErrSilent       = errors.New("timed out waiting for the peer")
)

// LinkEvents is [peer.Handler] for the links of any transport.
type LinkEvents interface {
	Up(l Conn)
	Frame(l Conn, frame []byte) error
	Down(l Conn, err error)
	DialFailed(addr string, why peer.Failure, err error)
	Pull(l Conn, buf []byte, limit int) []byte
}

// NetworkTransport returns the transport over real sockets.
func NetworkTransport(e LinkEvents) Transport { return peer.New(peerHandler{e}) }

type peerHandler struct{ LinkEvents }

func (h peerHandler) Up(l *peer.Link)                           { h.LinkEvents.Up(l) }
func (h peerHandler) Frame(l *peer.Link, frame []byte) error    { return h.LinkEvents.Frame(l, frame) }
func (h peerHandler) Down(l *peer.Link, err error)              { h.LinkEvents.Down(l, err) }
func (h peerHandler) Pull(l *peer.Link, b []byte, n int) []byte { return h.LinkEvents.Pull(l, b, n) }

// ConfigureTransport keeps links to the given peers. The caller holds Mu.
func (b *Base) ConfigureTransport(cfg *config.Cluster, peers []string) {
	o := b.Env.Options()
	b.Transport.Configure(peer.Config{
		Self: cfg.Advertise, Peers: peers, Secrets: cfg.Secrets, Dial: cfg.Dial,
		Redial: o.Heartbeat, Timeout: o.FailureTimeout, Log: b.Env.Log(),
	})
}

func (b *Base) currentTransport() Transport {
	b.Mu.Lock()
	defer b.Mu.Unlock()
	return b.Transport
}

// AcceptPeer implements [Engine].
func (b *Base) AcceptPeer(conn net.Conn, first []byte) error {
	if transport := b.currentTransport(); transport != nil { // A peer that came before the start dials again.
		_ = transport.Accept(conn, first) // The transport logs its errors.
	}
	return nil
}

// CloseLinks implements [Engine].
func (b *Base) CloseLinks() {
	if transport := b.currentTransport(); transport != nil {
		transport.Close()
	}
}

// CheckNoLinks verifies that no link over the network is left. A simulation need not report the end of
// its own links.
func (b *Base) CheckNoLinks() error {
	links := 0
	for conn := range b.LinksByConn.Range {
		if _, ok := conn.(*peer.Link); ok {
			links++
		}
	}
	return env.CheckNone("links", links)
}
