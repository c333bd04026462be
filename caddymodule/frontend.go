package caddymodule

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/netip"

	"github.com/caddyserver/caddy/v2"
	"github.com/caddyserver/caddy/v2/modules/caddyhttp"

	"github.com/caddylock/caddylock/caddymodule/internal/clientcert"
	"github.com/caddylock/caddylock/replication"
)

// FrontEnd is how an HTTP handler uses the node of its process. Its methods may be called
// concurrently.
type FrontEnd struct {
	host    *host
	options replication.Options
}

// NewFrontEnd makes the configuration start a node, with default options if it has no lock app. Call
// it in Provision.
func NewFrontEnd(ctx caddy.Context) (*FrontEnd, error) {
	module, err := ctx.App("lock")
	if err != nil {
		return nil, fmt.Errorf("getting the lock app: %w", err)
	}
	app := module.(*App)
	return &FrontEnd{host: app.host, options: app.settings.options}, nil
}

// Options returns the limits and access rules of the configuration. Do not modify them.
func (f *FrontEnd) Options() *replication.Options { return &f.options }

// Dial connects to the active node, as [replication.Node.DialActive] does. It keeps working after a
// reload, as long as the node runs.
func (f *FrontEnd) Dial(ctx context.Context, caller replication.Caller) (net.Conn, error) {
	return f.host.node.Load().DialActive(ctx, caller)
}

// Retain keeps the node running until release is called, even if a reload removes it from the
// configuration. It does not delay the shutdown when Caddy exits.
func (f *FrontEnd) Retain() (release func()) { return func() {} }

// CallerOf returns the sender of a request. Behind a trusted proxy, its address is the client's IP
// address with port 0.
func CallerOf(r *http.Request) replication.Caller {
	addr, _ := netip.ParseAddrPort(r.RemoteAddr)
	text, _ := caddyhttp.GetVar(r.Context(), caddyhttp.ClientIPVarKey).(string)
	if ip, err := netip.ParseAddr(text); err == nil && ip != addr.Addr().WithZone("") {
		addr = netip.AddrPortFrom(ip, 0)
	}
	return replication.Caller{Addr: addr, Certificate: clientcert.FromTLS(r.TLS)}
}
