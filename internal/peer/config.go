package peer

import (
	"cmp"
	"context"
	"math/rand/v2"
	"net"
	"slices"
	"time"

	"go.uber.org/zap"
)

const (
	defaultRedial  = 500 * time.Millisecond
	defaultTimeout = 2 * time.Second
	// redialJitter varies the pause between dials, so that nodes do not dial in lockstep.
	redialJitter = 0.2
)

// Config configures a node's links. It may change while links are up.
type Config struct {
	// Self is the address at which peers reach this node. Addresses contain no spaces. Self and a
	// peer's address may have at most 400 bytes together.
	Self string
	// Peers lists the nodes that may link. Self, duplicates and empty addresses are ignored.
	Peers []string
	// Secrets are the shared secrets. The node dials with the first and accepts any. Empty secrets
	// are ignored, and without a secret no link comes up.
	Secrets []string
	// Dial connects to a peer, and must return soon after ctx ends. The default is plain TCP.
	Dial func(ctx context.Context, addr string) (net.Conn, error)
	// ServeRelay serves a connection from [DialRelay] until it ends. from is the dialler's address.
	// Any peer may dial a relay, so every node needs it.
	ServeRelay func(conn net.Conn, from string)
	// Redial is the pause after a failed dial, give or take 20%. The default is 500 ms.
	Redial time.Duration
	// Timeout bounds a dial with its handshake, an accepted handshake, and a stuck write. The
	// default is 2 s. See also [ExtraTime].
	Timeout time.Duration
	// NoEventLoop reads each new link on a goroutine of its own.
	NoEventLoop bool
	// Log receives the problems that an operator has to fix. It may be nil.
	Log *zap.Logger
}

// withDefaults returns a copy of c that has the defaults filled in, and lacks the ignored peers and
// secrets. The copy is shared between goroutines and must not change.
func (c Config) withDefaults() *Config {
	c.Peers = slices.DeleteFunc(slices.Clone(c.Peers), func(addr string) bool { return addr == "" || addr == c.Self })
	c.Secrets = slices.DeleteFunc(slices.Clone(c.Secrets), func(secret string) bool { return secret == "" })
	c.Redial = cmp.Or(max(c.Redial, 0), defaultRedial)
	c.Timeout = cmp.Or(max(c.Timeout, 0), defaultTimeout)
	c.Log = cmp.Or(c.Log, zap.NewNop())
	if c.Dial == nil {
		c.Dial = dialTCP
	}
	return &c
}

// pause returns the redial interval with jitter.
func (c *Config) pause() time.Duration {
	factor := 1 - redialJitter + 2*redialJitter*rand.Float64()
	return time.Duration(float64(c.Redial) * factor)
}

// Conn is a [Link] as its [Handler] sees it, or a simulation of one. It pulls its output from the
// Handler. Its methods never block, and all but Send may be called under any mutex.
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
	// Offer asks the link's event loop to run an errand that blocks for about the expected time, and
	// reports whether it will.
	Offer(errand func(), expected time.Duration) (taken bool)
	// Close ends the connection soon.
	Close(reason error)
}

// Handler receives the events of all links. The calls for one link are sequential: Up, then Frame
// for each frame, then Down exactly once. Only Pull runs concurrently with them. Calls for
// different links or addresses may be concurrent. No call may block for long. Any call may use
// [Conn.Wake] and [Conn.Close] on any link.
type Handler interface {
	// Up reports a new link. It is the only link to l.Addr().
	Up(l Conn)
	// Frame delivers a payload of 1 to MaxFrame bytes, which is valid only during the call. An
	// error closes the link.
	Frame(l Conn, frame []byte) error
	// Down reports that the link has ended, and why. It is the last call for the link.
	Down(l Conn, err error)
	// DialFailed reports a failed dial of a peer to which there is no link.
	DialFailed(addr string, reason Failure, err error)
	// Pull appends up to about limit bytes of whole frames to buf and returns it. It appends nothing
	// if there is nothing to send. Calls for one link never overlap, and come between Up and Down.
	Pull(l Conn, buf []byte, limit int) []byte
}

// Failure classifies a failed dial.
type Failure uint8

const (
	// Silent is any failure not listed below, such as a timeout, a reset, EOF,
	// or an answer in another protocol.
	Silent Failure = iota + 1
	// Refused means that the dial failed with ECONNREFUSED, so no process listens there.
	Refused
	// Rejected means that the other side runs, but the handshake of TLS or of the peer protocol
	// failed. Either node may have rejected the other.
	Rejected
	// Unlisted means that the peer rejected this node because it is not in its peers list.
	Unlisted
	// Unresolved means that the lookup of the peer's name failed, which says nothing about the peer.
	Unresolved
)
