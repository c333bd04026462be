package caddymodule

import (
	"encoding/json"
	"io"
	"net"
	"slices"

	"github.com/caddyserver/caddy/v2"
	"github.com/mholt/caddy-l4/layer4"
)

func init() {
	caddy.RegisterModule(new(handOver))
}

// handOverRoute is the last route of every listener wrapper that serves locks. It gets the connections that
// the wrapper passes on to the web server.
const handOverRoute = `{"handler":"lock_hand_over"}`

// protectVisitors adds handOverRoute to the listener wrapper that is being provisioned, if there is one.
//
// The wrapper of caddy-l4 0.1.2 lends the buffer with a visitor's first bytes to the next connection before the
// web server has read them. So TLS handshakes fail, and a site without TLS answers the wrong visitor. The route
// is harmless without that fault, so it does not depend on the version, which xcaddy lets a user choose.
//
// Reliance: The wrapper compiles its routes after it has provisioned their handlers. See
// TestVisitorsOnAPortWithLocksGetTheirOwnPages, and TestListenerWrapperOfCaddyL4StillMixesUpVisitors for when
// this file can go.
func protectVisitors(ctx caddy.Context) error {
	for _, module := range slices.Backward(ctx.Modules()) {
		switch module := module.(type) {
		case caddy.App:
			return nil // A wrapper further up has only caused this app to be provisioned.
		case *layer4.ListenerWrapper:
			// With several lock handlers, a wrapper gets several of these routes. The first does all the work.
			route := &layer4.Route{HandlersRaw: []json.RawMessage{[]byte(handOverRoute)}}
			module.Routes = append(module.Routes, route)
			return route.Provision(ctx)
		}
	}
	return nil
}

// handOver gives a connection its own copy of the bytes that matchers have read. The `lock` handler adds it to
// a listener wrapper, so no configuration needs to name it.
type handOver struct{}

// CaddyModule returns the Caddy module information.
func (*handOver) CaddyModule() caddy.ModuleInfo {
	return caddy.ModuleInfo{
		ID:  "layer4.handlers.lock_hand_over",
		New: func() caddy.Module { return new(handOver) },
	}
}

// Handle implements [layer4.NextHandler].
func (*handOver) Handle(cx *layer4.Connection, next layer4.Handler) error {
	first := make([]byte, len(cx.MatchingBytes()))
	if len(first) == 0 {
		return next.Handle(cx)
	}
	if _, err := io.ReadFull(cx, first); err != nil {
		return err
	}

	// The web server gets a new connection, because the wrapper still reads the counters of cx.
	return next.Handle(cx.Wrap(&rewoundConn{cx.Conn, first}))
}

// rewoundConn returns the bytes in unread before those of its connection.
type rewoundConn struct {
	net.Conn
	unread []byte
}

func (c *rewoundConn) Read(p []byte) (int, error) {
	if len(c.unread) == 0 {
		return c.Conn.Read(p)
	}
	n := copy(p, c.unread)
	c.unread = c.unread[n:]
	return n, nil
}

// Interface guards
var _ layer4.NextHandler = (*handOver)(nil)
