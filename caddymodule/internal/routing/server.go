// Package routing lets an HTTP handler see the routes around it, because Caddy itself shows it only
// the next handler. It uses the exported fields of Caddy's servers and routes, and changes them only
// while a configuration is being provisioned.
//
// Package httplock tests it through the directive, in a real Caddy.
package routing

import (
	"net/http"
	"slices"
	"sync"

	"github.com/caddyserver/caddy/v2"
	"github.com/caddyserver/caddy/v2/modules/caddyhttp"
)

// Middleware serves a request, usually by calling next.
type Middleware func(w http.ResponseWriter, r *http.Request, next caddyhttp.Handler) error

// wrapper is a handler that contains all the routes of a server.
type wrapper struct {
	around Middleware
	routes caddyhttp.RouteList

	// The first request compiles the chain, because Wrap runs before all routes are provisioned.
	compile sync.Once
	chain   caddyhttp.Handler
}

func (wr *wrapper) ServeHTTP(w http.ResponseWriter, r *http.Request, next caddyhttp.Handler) error {
	wr.compile.Do(func() { wr.chain = wr.routes.Compile(next) })
	return wr.around(w, r, wr.chain)
}

// Wrap puts a middleware around all routes of the server that is being provisioned, unless it has one.
// It has no effect when a handler in a named route or an error route calls it, because Caddy has
// compiled the server's routes by then.
//
// Reliance: Caddy reads a server's Routes again after it has provisioned their handlers. A request can start
// over only from outside all handlers. Without that, it gets 503. See
// TestWaitersAreServedInOrderByTheCurrentConfiguration.
func Wrap(ctx caddy.Context, around Middleware) error {
	if ctx.Context == nil {
		return nil
	}
	server, ok := ctx.Value(caddyhttp.ServerCtxKey).(*caddyhttp.Server)
	if !ok || wrapperOf(server) != nil {
		return nil
	}

	handler := &wrapper{around: around, routes: server.Routes}
	server.Routes = caddyhttp.RouteList{{Handlers: []caddyhttp.MiddlewareHandler{handler}}}
	return server.Routes.ProvisionHandlers(ctx, nil)
}

func wrapperOf(server *caddyhttp.Server) *wrapper {
	if len(server.Routes) != 1 || len(server.Routes[0].Handlers) != 1 {
		return nil
	}
	wr, _ := server.Routes[0].Handlers[0].(*wrapper)
	return wr
}

// Routes returns the configured routes of a server, whether or not they are wrapped.
func Routes(server *caddyhttp.Server) caddyhttp.RouteList {
	if wr := wrapperOf(server); wr != nil {
		return wr.routes
	}
	return server.Routes
}

// ServerOf returns the server that handles r.
func ServerOf(r *http.Request) *caddyhttp.Server {
	return r.Context().Value(caddyhttp.ServerCtxKey).(*caddyhttp.Server)
}

// Successor returns the server that a reload has put in the place of the one that handles r. It
// returns nil if there is none, or if that server might have rejected the request's connection.
func Successor(r *http.Request) *caddyhttp.Server {
	app, err := caddy.ActiveContext().AppIfConfigured("http")
	if err != nil {
		return nil
	}

	old := ServerOf(r)
	for _, server := range app.(*caddyhttp.App).Servers {
		dropped := slices.ContainsFunc(old.Listen, func(addr string) bool { return !slices.Contains(server.Listen, addr) })
		if server != old && !dropped && !isStricter(server, old) {
			return server
		}
	}
	return nil
}

// isStricter reports whether a server asks more of a connection than the old one did. Its routes may
// rely on that.
func isStricter(server, old *caddyhttp.Server) bool {
	addsTLS := len(server.TLSConnPolicies) > 0 && len(old.TLSConnPolicies) == 0
	return addsTLS || selectivePolicies(server) > selectivePolicies(old)
}

func selectivePolicies(server *caddyhttp.Server) (count int) {
	for _, policy := range server.TLSConnPolicies {
		if policy.ClientAuthentication != nil || policy.Drop {
			count++
		}
	}
	return count
}

// HandlesError reports whether an error route of the server, as from handle_errors, will get err.
func HandlesError(r *http.Request, err error) bool {
	config := ServerOf(r).Errors
	if config == nil {
		return false
	}

	found := false
	walk(config.Routes, config.WithError(r, err), func(caddyhttp.MiddlewareHandler) bool {
		found = true
		return false
	})
	return found
}
