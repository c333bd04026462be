package httplock

import (
	"net/http"
	"net/url"
	"slices"

	"github.com/caddyserver/caddy/v2"
	"github.com/caddyserver/caddy/v2/caddyconfig/caddyfile"
	"github.com/caddyserver/caddy/v2/caddyconfig/httpcaddyfile"
	"github.com/caddyserver/caddy/v2/modules/caddyhttp"

	"github.com/caddylock/caddylock/caddymodule"
	"github.com/caddylock/caddylock/caddymodule/internal/listeners"
	"github.com/caddylock/caddylock/caddymodule/internal/lockapi"
	"github.com/caddylock/caddylock/caddymodule/internal/option"
	"github.com/caddylock/caddylock/caddymodule/internal/requestlock"
	"github.com/caddylock/caddylock/caddymodule/internal/requestmemory"
	"github.com/caddylock/caddylock/caddymodule/internal/routing"
	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/internal/logline"
)

func init() {
	caddy.RegisterModule(new(API))
	httpcaddyfile.RegisterHandlerDirective("lock_api", func(h httpcaddyfile.Helper) (caddyhttp.MiddlewareHandler, error) {
		api := new(API)
		return api, api.UnmarshalCaddyfile(h.Dispenser)
	})
	// Run after the directives that guard a site: basic_auth, abort, error, respond.
	httpcaddyfile.RegisterDirectiveOrder("lock_api", httpcaddyfile.After, "respond")
}

// API lets callers acquire, renew, release and query locks by HTTP and JSON. It is the last handler
// of its route, and the path is the key. To mount it under a prefix, strip that with `handle_path`:
//
//	handle_path /locks/* {
//		lock_api
//	}
//	respond 404
//
// It uses the node in its own process, and starts one if the configuration has none. On a standby
// it passes each request to the active node. Without access rules, every caller may take or release
// any lock.
type API struct {
	handler lockapi.Handler
}

// CaddyModule returns the Caddy module information.
func (*API) CaddyModule() caddy.ModuleInfo {
	return caddy.ModuleInfo{
		ID:  "http.handlers.lock_api",
		New: func() caddy.Module { return new(API) },
	}
}

// Provision connects the handler to the node, and warns if anyone can use it.
func (a *API) Provision(ctx caddy.Context) error {
	node, err := caddymodule.NewFrontEnd(ctx)
	if err != nil {
		return err
	}
	caddymodule.WarnOfOpenSite(ctx)
	if pattern := listeners.UnstrippedPath(ctx); pattern != "" {
		option.Warn(logline.Printable(ctx.Logger()), option.Oddity{Path: "lock_api " + pattern, Advice: "the whole path is the key, " +
			"including the matched prefix; to leave that out, put lock_api without a matcher inside 'handle_path " + pattern + "'"})
	}
	a.handler = lockapi.Handler{
		Dial:               node.Dial,
		Caller:             caddymodule.CallerOf,
		IsRevoked:          func(r *http.Request) bool { return r.TLS != nil && caddymodule.RevokedBy(ctx, r.TLS.VerifiedChains) },
		NamesExpiredClient: node.NamesExpiredClient,
		SentURL:            sentURL,
		IsOwnHost:          isOwnHost,
		PauseWriteTimeouts: routing.PauseWriteTimeouts,
		DefaultLease:       min(client.DefaultLease, node.Options().MaxLease),
		MaxLease:           node.Options().MaxLease,
		Exiting:            node.Stopping(),
		Memory:             requestmemory.Process(),
	}
	return nil
}

// ServeHTTP implements [caddyhttp.MiddlewareHandler]. It writes its errors itself, because callers
// read their codes.
func (a *API) ServeHTTP(w http.ResponseWriter, r *http.Request, _ caddyhttp.Handler) error {
	requestlock.EndWithCaller(r)
	a.handler.ServeHTTP(w, r)
	return nil
}

// sentURL returns the URL of a request before Caddy rewrote it.
func sentURL(r *http.Request) *url.URL {
	if original, ok := r.Context().Value(caddyhttp.OriginalRequestCtxKey).(http.Request); ok {
		return original.URL
	}
	return r.URL
}

// isOwnHost reports whether a site of the server names the request's host. A site without a name,
// such as :8080, answers to every host.
func isOwnHost(r *http.Request) bool {
	server, ok := r.Context().Value(caddyhttp.ServerCtxKey).(*caddyhttp.Server)
	return ok && slices.ContainsFunc(routing.Routes(server), func(route caddyhttp.Route) bool {
		return slices.ContainsFunc(slices.Concat(route.MatcherSets...), func(matcher any) bool {
			hosts, ok := matcher.(*caddyhttp.MatchHost)
			return ok && hosts.Match(r)
		})
	})
}

// UnmarshalCaddyfile sets up the API from Caddyfile tokens. Syntax:
//
//	lock_api [<matcher>]
func (a *API) UnmarshalCaddyfile(d *caddyfile.Dispenser) error {
	d.Next() // consume the directive's name
	return option.ParseBlock(d, a, nil)
}

// Interface guards
var (
	_ caddy.Provisioner           = (*API)(nil)
	_ caddyfile.Unmarshaler       = (*API)(nil)
	_ caddyhttp.MiddlewareHandler = (*API)(nil)
)
