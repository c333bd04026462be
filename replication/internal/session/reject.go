package session

import (
	"bytes"
	"errors"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication/internal/env"
	"github.com/caddylock/caddylock/replication/internal/service"
)

const (
	// rejectTimeout is how long a rejected client has to send the request that gets the rejection.
	rejectTimeout = time.Second
	// floodTimeout applies instead above maxRejecting such clients, so that a flood is not held open.
	floodTimeout = 10 * time.Millisecond
	maxRejecting = 4 * lockcore.MaxPlaces
)

// reject answers a client of a full or stopped node with not-ready or a redirect. A full node still
// accepts peers, so reject has the results of [Server.Serve].
func (c *Conn) reject(reason error) (fromPeer []byte, err error) {
	timeout := rejectTimeout
	if c.server.rejecting.Add(1) > maxRejecting {
		timeout = floodTimeout
	}
	defer c.server.rejecting.Add(-1)
	defer c.out.Close()
	c.socket.SetDeadline(time.Now().Add(timeout))
	switch kind := c.detectCaller(); {
	case kind != aPeer:
		for more := kind == aClient; c.flushAfter(c.rejectLines()) && more; {
			more = c.receive()
		}
		c.linger()
	case errors.Is(reason, env.ErrStopped):
		// Peers recognise a stopped node by this text.
		_, _ = c.socket.Write([]byte("E malformed " + reason.Error() + "; try again later\n"))
	default:
		c.socket.SetDeadline(time.Time{})
		return c.in.bytes(), nil
	}
	return nil, reason
}

// rejectLines answers the complete lines. It reports whether the client has only said hello so far,
// and so still needs its rejection.
func (c *Conn) rejectLines() (more bool) {
	rest, more := c.in.bytes(), true
	if c.input == atEOF && len(rest) > 0 {
		rest = append(rest, '\n')
	}
	for end := bytes.IndexByte(rest, '\n'); end >= 0; end = bytes.IndexByte(rest, '\n') {
		var r wire.Request
		err := wire.ParseRequest(rest[:end], &r)
		if text, ok := err.(wire.Malformed); ok {
			c.protocolError(text)
			return false
		}
		switch {
		case r.Op == wire.OpHello && err == nil:
			c.answerAsStandby(&r)
		case r.Op == wire.OpList: // The request after the list gets the rejection.
		case r.Op == wire.OpCan:
			c.answerCan(&r)
		default:
			c.rejectRequest(&r)
			more = false
		}
		rest = rest[end+1:]
	}
	if c.in.filled = copy(c.in.buf, rest); c.in.filled == len(c.in.buf) {
		c.protocolError(wire.ErrLineTooLong)
		return false
	}
	return more
}

// answerAsStandby answers a hello so that the client does not choose this node.
func (c *Conn) answerAsStandby(r *wire.Request) {
	reply := c.server.helloReply(r.Tag)
	if reply.Role == wire.RoleActive {
		reply.Role, reply.Active = wire.RoleStandby, []byte("?")
	}
	c.out.Add(reply)
}

func (c *Conn) rejectRequest(r *wire.Request) {
	switch status := c.server.State.Status(); {
	case r.Op == wire.OpPing:
		c.out.Add(&wire.Reply{Kind: wire.KindPong, Tag: r.Tag})
	case r.Op == wire.OpReady:
		c.answerReady(r, status.Mode == service.Redirecting && c.server.State.Ready())
	case status.Mode == service.Redirecting && r.Op != wire.OpGiveUp && r.Op != wire.OpHello:
		c.redirect(r, status.Active)
	default:
		c.refuse(r, wire.CodeNotReady)
	}
}
