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
	// Redial dials a peer without a link at once.
	Redial(addr string)
	// Accept serves an incoming peer connection until it ends. first is its input so far.
	Accept(conn net.Conn, first []byte) error
	// Close ends all links.
	Close()
}

// Reasons for closing a [peer.Conn].
var (
	ErrReconfigured = errors.New("reconnecting after a configuration change")
	ErrSilent       = errors.New("timed out waiting for the peer")
)

// NetworkTransport returns the transport over real sockets.
func NetworkTransport(h peer.Handler) Transport { return peer.New(h) }

// ConfigureTransport keeps links to the given peers. The caller holds Mu.
func (b *Base) ConfigureTransport(cfg *config.Cluster, peers []string) {
	o := b.Env.Options()
	b.Transport.Configure(peer.Config{
		Self: cfg.Advertise, Peers: peers, Secrets: cfg.Secrets, Dial: cfg.Dial, ServeRelay: b.ServeRelay,
		Redial: o.Heartbeat, Timeout: o.FailureTimeout, NoEventLoop: o.NoEventLoop, Log: b.Env.Log(),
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
