package caddymodule

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"syscall"

	"github.com/caddyserver/caddy/v2"
	"github.com/caddyserver/caddy/v2/caddyconfig/caddyfile"
	"github.com/mholt/caddy-l4/layer4"
	"go.uber.org/zap"

	"github.com/caddylock/caddylock/lockcore/wire/input"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/logline"
)

func init() {
	caddy.RegisterModule(&Handler{})
}

// Handler serves locks on a stream of bytes: a TCP or Unix connection, in the
// clear or after the handler `tls`. It is the last handler of its route. All
// handlers of a process serve the same locks; what limits them is configured in
// the app `lock`.
type Handler struct {
	host *host
	room int
	log  *zap.Logger
}

// CaddyModule returns the Caddy module information.
func (*Handler) CaddyModule() caddy.ModuleInfo {
	return caddy.ModuleInfo{
		ID:  "layer4.handlers.lock",
		New: func() caddy.Module { return new(Handler) },
	}
}

// Provision finds the host through the app, which is configured by default if it
// is not in the configuration.
func (h *Handler) Provision(ctx caddy.Context) error {
	app, err := ctx.App("lock")
	if err != nil {
		return fmt.Errorf("getting the lock app: %w", err)
	}
	h.host = app.(*App).host
	h.room = roomInGate()
	h.log = logline.NewBudget().Logger(logline.Printable(ctx.Logger()))
	if err := app.(*App).addServers(ctx); err != nil {
		return err
	}
	return app.(*App).claimFor(lockServers(ctx))
}

// Handle serves the connection until it is over. Configurations may come and go
// meanwhile.
func (h *Handler) Handle(cx *layer4.Connection, _ layer4.Handler) error {
	if _, packets := cx.LocalAddr().(*net.UDPAddr); packets {
		h.log.Warn("locks are not served over UDP; listen on tcp or unix", zap.String("event", "udp-not-served"), addressOf(cx))
		return nil
	}
	s, guarded := cx.GetVar(slotVar).(*slot)
	if !guarded {
		if s = connections.enterProved(cx.Conn, h.room); s == nil {
			h.log.Warn("open file limit reached: rejected a connection", zap.String("event", "file-limit"), zap.Int("most", h.room), addressOf(cx))
			return nil
		}
		defer s.leave()
	}
	// That the node ends is in the log already.
	if err := h.host.serve(gated{stream{cx}, s}); err != nil && !errors.Is(err, replication.ErrStopped) {
		h.log.Warn("could not serve a connection", zap.String("event", "connection-failed"), zap.Error(err), addressOf(cx))
	}
	if s.wasEvicted() {
		h.log.Warn("too many pending connections: evicted an unauthorized one", zap.String("event", "guard-made-room"), zap.Int("most", s.limit), addressOf(cx))
	}
	return nil
}

func addressOf(cx *layer4.Connection) zap.Field {
	return zap.String("client_addr", cx.RemoteAddr().String())
}

// gated is a connection whose slot the node can prove.
type gated struct {
	stream
	*slot
}

// stream is a connection as the node wants it. Reads go through the layer4
// connection, which still has the bytes that matchers have looked at.
type stream struct{ *layer4.Connection }

// CloseWrite says that nothing more is written, in the way of the innermost
// connection that has one: TLS says it in TLS, TCP and Unix sockets to the other
// end's system.
func (s stream) CloseWrite() error {
	conn := s.Conn
	for {
		switch c := conn.(type) {
		case *layer4.Connection:
			conn = c.Conn
		case interface{ CloseWrite() error }:
			return c.CloseWrite()
		default:
			return errors.ErrUnsupported
		}
	}
}

// Buffered returns how many bytes the next Read gets from memory: matchers have looked at them.
func (s stream) Buffered() int { return len(s.MatchingBytes()) }

// Layers returns TLS and where the layer4 connection below it has its socket, if that is all
// that is in between.
func (s stream) Layers() (above *tls.Conn, below *net.Conn) {
	cx := s.Connection
	for {
		switch c := cx.Conn.(type) {
		case *layer4.Connection:
			cx = c
		case *tls.Conn:
			inner, is := c.NetConn().(*layer4.Connection)
			if !is || above != nil {
				return nil, nil
			}
			above, cx = c, inner
		default:
			return above, &cx.Conn
		}
	}
}

// SyscallConn returns the socket, unless something like TLS is in between. What is written to
// it is not in the number of bytes that layer4 logs at the end of a connection.
func (s stream) SyscallConn() (syscall.RawConn, error) {
	conn := s.Conn
	for {
		switch c := conn.(type) {
		case *layer4.Connection:
			conn = c.Conn
		case syscall.Conn:
			return c.SyscallConn()
		default:
			return nil, errors.ErrUnsupported
		}
	}
}

// UnmarshalCaddyfile sets up the Handler from Caddyfile tokens. Syntax:
//
//	lock
func (h *Handler) UnmarshalCaddyfile(d *caddyfile.Dispenser) error {
	d.Next() // consume the handler's name
	err := readBlock(d, h, nil)
	if err == nil {
		return nil
	}
	name := input.Word(d.Val())
	if slices.ContainsFunc(appOptions, func(o option[App]) bool { return o.name == name }) {
		err = fmt.Errorf("%w, and move %s to the global lock block", err, name)
	}
	return d.WrapErr(fmt.Errorf("lock %w", err))
}

// Interface guards
var (
	_ caddy.Provisioner     = (*Handler)(nil)
	_ caddyfile.Unmarshaler = (*Handler)(nil)
	_ layer4.NextHandler    = (*Handler)(nil)
	_ replication.Gated     = gated{}
)
