package caddymodule

import (
	"errors"
	"fmt"
	"net"
	"slices"

	"github.com/caddyserver/caddy/v2"
	"github.com/caddyserver/caddy/v2/caddyconfig/caddyfile"
	"github.com/mholt/caddy-l4/layer4"
	"go.uber.org/zap"

	"github.com/caddylock/caddylock/caddymodule/internal/admission"
	"github.com/caddylock/caddylock/caddymodule/internal/limits"
	"github.com/caddylock/caddylock/caddymodule/internal/listeners"
	"github.com/caddylock/caddylock/caddymodule/internal/option"
	"github.com/caddylock/caddylock/internal/arrivals"
	"github.com/caddylock/caddylock/internal/logline"
	"github.com/caddylock/caddylock/lockcore/wire/input"
	"github.com/caddylock/caddylock/replication"
)

func init() {
	caddy.RegisterModule(new(Handler))
}

// gate counts the connections of all handlers and guards. It is global because connections outlive
// configurations.
var gate admission.Gate

// slotVar is the connection variable in which Guard passes the slot to Handler.
const slotVar = "lock_slot"

// Handler serves the lock protocol on a TCP or Unix connection, either unencrypted or after the
// `tls` handler. Put it last in its route. All handlers in a process serve the same locks, and the
// `lock` app configures their limits.
//
//	route {
//		lock
//	}
//
// Until that app has `access` rules, any client that can connect may acquire and release any lock.
//
// See https://github.com/caddylock/caddylock/blob/main/docs/operate/listeners.md for examples.
type Handler struct {
	host *host
	app  *App
	// listen has the addresses of the handler's server.
	listen []caddy.NetworkAddress
	limit  int
	log    *zap.Logger
}

// CaddyModule returns the Caddy module information.
func (*Handler) CaddyModule() caddy.ModuleInfo {
	return caddy.ModuleInfo{
		ID:  "layer4.handlers.lock",
		New: func() caddy.Module { return new(Handler) },
	}
}

// Provision registers the handler's server with the lock app. Caddy creates the app with default
// options if the configuration has none.
func (h *Handler) Provision(ctx caddy.Context) error {
	module, err := ctx.App("lock")
	if err != nil {
		return fmt.Errorf("getting the lock app: %w", err)
	}
	app := module.(*App)
	app.hasHandler = true
	h.host, h.app, h.listen = app.host, app, listeners.AddressesOf(ctx)
	h.limit = limits.MaxSlots()
	h.log = logline.NewBudget().Logger(logline.Printable(ctx.Logger()))
	if err := app.addServers(ctx); err != nil {
		return err
	}
	if err := app.claimServers(listeners.Find(ctx)); err != nil {
		return err
	}
	return protectVisitors(ctx)
}

// Handle serves the connection until it closes, which may be many reloads later.
func (h *Handler) Handle(cx *layer4.Connection, _ layer4.Handler) error {
	if isUDP(cx) {
		h.log.Warn("locks are not served over UDP; listen on tcp or unix",
			zap.String("event", "udp-not-served"), clientAddr(cx))
		return nil
	}
	endPacing(cx)
	s, guarded := cx.GetVar(slotVar).(*admission.Slot)
	if !guarded {
		if s = gate.Admit(cx.Conn, h.limit); s == nil {
			h.log.Warn("open file limit reached: rejected a connection; raise LimitNOFILE or ulimit -n",
				zap.String("event", "file-limit"), zap.Int("most", h.limit), clientAddr(cx))
			return nil
		}
		defer s.Release()
	}
	conn := gatedConn{nodeConn{cx}, s, &connTrust{accepter: h, chains: tlsState(cx).VerifiedChains}}
	// The node logs its own shutdown.
	if err := h.host.serve(conn); err != nil && !errors.Is(err, replication.ErrStopped) {
		h.log.Warn("could not serve a connection",
			zap.String("event", "connection-failed"), zap.Error(err), clientAddr(cx))
	}
	if s.Evicted() {
		h.log.Warn("too many pending connections: evicted an unauthorized one",
			zap.String("event", "guard-made-room"), zap.Int("most", s.Limit()), clientAddr(cx))
	}
	return nil
}

func isUDP(cx *layer4.Connection) bool {
	_, ok := cx.LocalAddr().(*net.UDPAddr)
	return ok
}

func clientAddr(cx *layer4.Connection) zap.Field {
	return zap.String("client_addr", arrivals.Address(cx))
}

// UnmarshalCaddyfile sets up the Handler from Caddyfile tokens. Syntax:
//
//	lock
func (h *Handler) UnmarshalCaddyfile(d *caddyfile.Dispenser) error {
	d.Next() // consume the handler's name
	err := option.ReadBlock(d, h, nil)
	if err == nil {
		return nil
	}
	name := input.Word(d.Val())
	if slices.ContainsFunc(appOptions, func(o option.Option[App]) bool { return o.Name == name }) {
		err = fmt.Errorf("%w, and move %s to the global lock block", err, name)
	}
	return d.WrapErr(fmt.Errorf("lock %w", err))
}

// Interface guards
var (
	_ caddy.Provisioner     = (*Handler)(nil)
	_ caddyfile.Unmarshaler = (*Handler)(nil)
	_ layer4.NextHandler    = (*Handler)(nil)
)
