package peer

import (
	"context"
	"io"
	"net"
	"slices"
	"strings"
)

// relayField ends the hello and the answer of a relay. See "Relays" in the package comment.
const relayField = "relay"

// DialRelay opens an authenticated connection that the peer at addr passes to its
// [Config.ServeRelay]. It has no effect on the link to that peer.
func DialRelay(ctx context.Context, config Config, addr string) (net.Conn, error) {
	cfg := config.withDefaults()
	ctx, cancel := context.WithTimeout(ctx, cfg.Timeout)
	defer cancel()
	conn, err := cfg.Dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	tune(conn)
	release := interrupt(ctx, conn)
	hs := newHandshake(conn, nil, cfg, newRandom())
	hs.relay = true
	_, err = hs.dial(addr, func() error { return nil })
	if !release() && err == nil {
		err = context.Cause(ctx)
	}
	if err != nil {
		closeNow(conn)
		return nil, err
	}
	return relayConn{conn, hs.in}, nil
}

// relayConn is a connection after its handshake, which may have read ahead.
type relayConn struct {
	net.Conn
	in io.Reader
}

func (c relayConn) Read(p []byte) (int, error) { return c.in.Read(p) }

func (c relayConn) Close() error {
	closeNow(c.Conn)
	return nil
}

// acceptRelay sends this node's proof to an authenticated dialler, and serves its relay.
func (hs *handshake) acceptRelay(c caller, proof string) error {
	tune(hs.conn)
	if err := hs.send(proof); err != nil {
		return err
	}
	hs.cfg.ServeRelay(relayConn{hs.conn, hs.in}, c.self)
	return nil
}

// isRelay reports whether a valid hello has relayField. The fields before the fifth can be
// addresses.
func isRelay(line string) bool { return slices.Contains(strings.Split(line, " ")[4:], relayField) }

// markRelay appends relayField to the line of a relay.
func markRelay(line string, relay bool) string {
	if relay {
		return line + " " + relayField
	}
	return line
}
