package caddymodule

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"time"

	"github.com/caddyserver/caddy/v2"
	"github.com/caddyserver/caddy/v2/modules/caddyhttp"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/internal/clientcert"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/access"
)

// FrontEnd is how an HTTP handler uses the node of its process. Its methods may be called
// concurrently.
type FrontEnd struct {
	host    *host
	options replication.Options
	// requestLease is the argument of LimitsRequests, or 0 for a door.
	requestLease time.Duration
}

// byFrontEnd is the context key that tells App.Provision that a front end has caused the call.
type byFrontEnd struct{}

// NewFrontEnd makes the configuration start a node, with default options if it has no lock app. Call
// it in Provision.
func NewFrontEnd(ctx caddy.Context) (*FrontEnd, error) {
	withMark := ctx.WithValue(byFrontEnd{}, true)
	module, err := withMark.App("lock")
	if err != nil {
		return nil, fmt.Errorf("getting the lock app: %w", err)
	}
	app := module.(*App)
	app.hasFrontEnd = true
	f := &FrontEnd{host: app.host, options: app.settings.options}
	app.frontEnds = append(app.frontEnds, f)
	return f, nil
}

// LimitsRequests declares that the handler takes locks only for its running requests, with this lease. Any other
// handler is a door, through which other programs take locks. Call it in Provision.
func (f *FrontEnd) LimitsRequests(lease time.Duration) { f.requestLease = lease }

// requestLease returns the value for [replication.Options.RequestLease]. Caddy provisions all apps before it starts
// one, so Start knows all doors.
func (a *App) requestLease() (longest time.Duration) {
	if a.hasHandler {
		return 0
	}

	for _, f := range a.frontEnds {
		if f.requestLease == 0 {
			return 0
		}
		longest = max(longest, f.requestLease)
	}
	return cmp.Or(longest, client.DefaultLease) // A reload may add the first directive.
}

// isPrivate reports whether the app alone would make its node [replication.Options.Private]. Call it after Start has begun.
func (a *App) isPrivate() bool {
	return a.settings.options.Private() && len(a.settings.cluster.Peers) <= 1
}

// Options returns the limits and access rules of the configuration. Do not modify them.
func (f *FrontEnd) Options() *replication.Options { return &f.options }

// Dial connects to the active node, as [replication.Node.DialActive] does. It keeps working after a
// reload, as long as the node runs.
func (f *FrontEnd) Dial(ctx context.Context, caller replication.Caller) (net.Conn, error) {
	node := f.host.node.Load()
	if f.requestLease == 0 {
		node.OpenDoor() // Caddy may start the handler's server before the lock app.
	}
	return node.DialActive(ctx, caller)
}

// DataError returns the result of [replication.Node.DataError].
func (f *FrontEnd) DataError() error { return f.host.node.Load().DataError() }

// Exiting returns a context that ends when Caddy begins to exit. A reload does not end it.
func (f *FrontEnd) Exiting() context.Context { return f.host.exit.began }

// ExitingAlone is like Exiting, but never ends if another node can take over, which Dial still reaches.
func (f *FrontEnd) ExitingAlone() context.Context { return f.host.exit.alone }

// Stopping is like Exiting, but ends only after the node has waited for the requests in inflight.OnNode.
// A waiter that stays until then keeps its place in the queue.
func (f *FrontEnd) Stopping() context.Context { return f.host.exit.stopping }

// Retain keeps Dial working until release is called, even if a reload removes the node from the
// configuration. Call Retain before the configuration stops, and release at the latest in
// [caddy.OnExit], because release may be what shuts the node down.
func (f *FrontEnd) Retain() (release func()) { return f.host.retain() }

// NamesExpiredClient reports whether the certificate of a request names a client of the access rules, and has
// expired since the TLS handshake.
func (f *FrontEnd) NamesExpiredClient(r *http.Request) bool {
	certificate := clientcert.FromTLS(r.TLS)
	hasExpired := certificate != nil && clientcert.Current(r.TLS) == nil
	return hasExpired && f.options.Access.Viewer(&access.Credentials{Certificate: certificate}) != nil
}

// CallerOf returns the sender of a request. Behind a trusted proxy, its address is the client's IP
// address with port 0. A certificate that has expired since the TLS handshake is left out.
func CallerOf(r *http.Request) replication.Caller {
	addr, _ := netip.ParseAddrPort(r.RemoteAddr)
	text, _ := caddyhttp.GetVar(r.Context(), caddyhttp.ClientIPVarKey).(string)
	if ip, err := netip.ParseAddr(text); err == nil && ip != addr.Addr().WithZone("") {
		addr = netip.AddrPortFrom(ip, 0)
	}
	return replication.Caller{Addr: addr, Certificate: clientcert.Current(r.TLS)}
}
