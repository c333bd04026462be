package caddymodule

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"syscall"
	"time"

	"github.com/caddyserver/caddy/v2"
	"github.com/caddyserver/caddy/v2/caddyconfig/caddyfile"
	"github.com/mholt/caddy-l4/layer4"
	"go.uber.org/zap"

	"github.com/caddylock/caddylock/caddymodule/internal/admission"
	"github.com/caddylock/caddylock/caddymodule/internal/limits"
	"github.com/caddylock/caddylock/caddymodule/internal/option"
	"github.com/caddylock/caddylock/internal/arrivals"
	"github.com/caddylock/caddylock/internal/logline"
	"github.com/caddylock/caddylock/internal/neterr"
)

func init() {
	caddy.RegisterModule(new(Guard))
}

// Guard keeps silent clients and a rush of TLS handshakes from exhausting the server. Put it
// first in its route, before `tls`. It protects the handlers that follow in the same route:
//
//	route {
//		lock_guard
//		tls
//		lock
//	}
//
// A connection is pending until it completes the TLS handshake and reaches the `lock` handler,
// which it must do within `handshake_timeout`. At most half of `max_connections` may be pending.
// Beyond that, each new connection evicts the oldest pending one, so silent clients cannot lock
// others out. Put the guard after `proxy_protocol`, which would otherwise clear that timeout.
//
// With access rules, a connection stays pending until its client is known to have some right, and
// evictions start with the address that has the most pending connections.
//
// At most GOMAXPROCS handshakes compute at a time. If more arrive, the newest goes first, and one
// whose client has left is dropped.
type Guard struct {
	// How long a connection may take to reach the lock handler. From 100ms to 10m. Default: 10s.
	HandshakeTimeout caddy.Duration `json:"handshake_timeout,omitempty"`

	// This guard rejects new connections while the process has this many in all its lock handlers
	// and guards. Allow three for each peer in addition to the clients. Default and maximum: as many
	// as fit the open file limit.
	MaxConnections int `json:"max_connections,omitempty"`

	timeout time.Duration
	limit   int
	log     *zap.Logger
	// oddities is a pointer, so that a Guard is comparable. It is nil unless JSON was decoded.
	oddities *[]option.Oddity
}

// CaddyModule returns the Caddy module information.
func (*Guard) CaddyModule() caddy.ModuleInfo {
	return caddy.ModuleInfo{
		ID:  "layer4.handlers.lock_guard",
		New: func() caddy.Module { return new(Guard) },
	}
}

// Provision checks the options.
func (g *Guard) Provision(ctx caddy.Context) error {
	var err error
	g.timeout, err = resolveTimeout("handshake_timeout", g.HandshakeTimeout, defaultHandshakeTimeout)
	if err != nil {
		return err
	}
	if g.MaxConnections < 0 {
		return fmt.Errorf("max_connections is %d; write a number from 1, or leave it out", g.MaxConnections)
	}
	g.limit = limits.MaxSlots()
	if g.MaxConnections != 0 {
		g.limit = min(g.limit, g.MaxConnections)
	}
	g.log = logline.NewBudget().Logger(logline.Printable(ctx.Logger()))
	if g.oddities != nil {
		option.Warn(g.log, *g.oddities...)
	}
	return nil
}

// Handle admits the connection and calls the next handler with the handshake deadline set.
func (g *Guard) Handle(cx *layer4.Connection, next layer4.Handler) error {
	if cx.GetVar(slotVar) != nil {
		return next.Handle(cx)
	}
	s := gate.AdmitPending(cx.Conn, evictionNetwork(cx), g.limit)
	if s == nil {
		g.logRejection(cx)
		return nil
	}
	defer s.Release()
	cx.SetVar(slotVar, s)
	defer cx.SetVar(slotVar, nil) // A handler in a later route needs a slot of its own.
	if err := cx.SetDeadline(time.Now().Add(g.timeout)); err != nil {
		return nil // The connection is already closed.
	}
	if err := handlePaced(cx, next); err != nil {
		g.logFailure(cx, s, err)
	}
	// The deadline must not affect later routes.
	_ = cx.SetDeadline(time.Time{})
	return nil
}

// logRejection logs a rejected connection, along with the clients that have the most connections.
func (g *Guard) logRejection(cx *layer4.Connection) {
	log := g.log
	if node := currentNode(); node != nil {
		log = log.With(node.ConnSummary().Fields()...)
	}
	log.Warn("connection limit reached: rejected a connection; raise max_connections, or find the client with the most",
		zap.String("event", "connection-limit"), zap.Int("most", g.limit), clientAddr(cx))
}

// evictionNetwork returns the client's network if there are access rules. Without rules it returns
// "", so that connections are evicted by age alone.
func evictionNetwork(cx *layer4.Connection) string {
	if node := currentNode(); node == nil || node.Options().Access == nil {
		return ""
	}
	return arrivals.Network(cx.RemoteAddr().String())
}

// logFailure logs why a connection did not reach the lock handler. If Handle returned the error
// instead, caddy-l4 would log it without a rate limit.
func (g *Guard) logFailure(cx *layer4.Connection, s *admission.Slot, err error) {
	switch {
	case s.Evicted():
		g.log.Warn("too many pending connections: evicted one during its handshake",
			zap.String("event", "guard-made-room"), zap.Int("most", g.limit), clientAddr(cx))
	case errors.Is(err, os.ErrDeadlineExceeded):
		g.log.Warn("handshake timed out",
			zap.String("event", "guard-timeout"), zap.Duration("handshake_timeout", g.timeout), clientAddr(cx))
	case isDisconnect(err):
		g.log.Debug("client disconnected during the handshake",
			zap.String("event", "guard-client-gone"), zap.Error(err), clientAddr(cx))
	default:
		g.log.Warn("TLS handshake failed", zap.String("event", "guard-failed"), zap.Error(err), clientAddr(cx))
	}
}

// isDisconnect reports whether err means that the client has disconnected.
func isDisconnect(err error) bool {
	for _, gone := range []error{io.EOF, io.ErrUnexpectedEOF, net.ErrClosed, syscall.EPIPE} {
		if errors.Is(err, gone) {
			return true
		}
	}
	return neterr.IsReset(err)
}

// UnmarshalCaddyfile sets up the Guard from Caddyfile tokens. Syntax:
//
//	lock_guard {
//		handshake_timeout <duration>
//		max_connections   <number>
//	}
func (g *Guard) UnmarshalCaddyfile(d *caddyfile.Dispenser) error {
	d.Next() // consume the handler's name
	return option.ParseBlock(d, g, []option.Option[Guard]{
		option.Duration("handshake_timeout", "10s", func(g *Guard) *caddy.Duration { return &g.HandshakeTimeout }),
		option.Number("max_connections", "5000", func(g *Guard) *int { return &g.MaxConnections }),
	})
}

// UnmarshalJSON reads durations as [App.UnmarshalJSON] does.
func (g *Guard) UnmarshalJSON(data []byte) error {
	type plain Guard
	oddities, err := option.DecodeJSON(data, (*plain)(g))
	g.oddities = &oddities
	return err
}

// Interface guards
var (
	_ caddy.Provisioner     = (*Guard)(nil)
	_ caddyfile.Unmarshaler = (*Guard)(nil)
	_ layer4.NextHandler    = (*Guard)(nil)
)
