package statuspage

import (
	"encoding/json"
	"slices"
	"strings"
	"sync"

	"github.com/caddyserver/caddy/v2"
	"github.com/caddyserver/caddy/v2/modules/caddyhttp"
	"github.com/caddyserver/caddy/v2/modules/caddytls"
	"go.uber.org/zap"

	"github.com/caddylock/caddylock/caddymodule/internal/listeners"
	"github.com/caddylock/caddylock/internal/logline"
)

// warnedListeners is the set of addresses that warnIfUnprotected has logged.
var warnedListeners sync.Map

// warnIfUnprotected warns, once per address, if other machines can reach the page without
// authenticating. It must be called from Provision.
func warnIfUnprotected(ctx caddy.Context) {
	server, ok := ctx.Value(caddyhttp.ServerCtxKey).(*caddyhttp.Server)
	if !ok || hasLogin(ctx, server) || requiresClientCerts(server) {
		return
	}
	for _, listen := range server.Listen {
		if addr, err := caddy.ParseNetworkAddress(listen); err != nil || !listeners.IsReachable(addr) {
			continue
		}
		if _, warned := warnedListeners.LoadOrStore(listen, true); !warned {
			logline.Printable(ctx.Logger()).Warn("anyone who can open the status page can force-release locks, unless the access rules define operators; add basic_auth before lock_status, or remove force_release",
				zap.String("event", "open-status-page"), zap.String("listen", listen))
		}
	}
}

// requiresClientCerts reports whether any site of the server requires client certificates. It does
// not check that this is the page's site.
func requiresClientCerts(server *caddyhttp.Server) bool {
	return slices.ContainsFunc(server.TLSConnPolicies, func(policy *caddytls.ConnectionPolicy) bool {
		auth := policy.ClientAuthentication
		return auth != nil && auth.Active() && auth.Mode != "request" && auth.Mode != "verify_if_given"
	})
}

// hasLogin reports whether requests have to pass a login before they get to the handler
// that is being provisioned. It looks at the routes of the server, and of each subroute that
// the handler is in.
func hasLogin(ctx caddy.Context, server *caddyhttp.Server) bool {
	lists := []caddyhttp.RouteList{server.Routes}
	for _, module := range ctx.Modules() {
		if sub, ok := module.(*caddyhttp.Subroute); ok {
			lists = append(lists, sub.Routes)
		}
	}
	var paths []string
	for _, routes := range lists {
		if i := beingProvisioned(routes); i >= 0 {
			paths = append(paths, pathsOf(routes[i].MatcherSets)...)
		}
	}
	return slices.ContainsFunc(lists, func(routes caddyhttp.RouteList) bool { return loginIn(routes, paths) })
}

// beingProvisioned returns the index of the route that contains the handler, or -1. It relies on
// Caddy clearing HandlersRaw in the routes that it has already provisioned.
func beingProvisioned(routes caddyhttp.RouteList) int {
	return slices.IndexFunc(routes, func(route caddyhttp.Route) bool { return route.HandlersRaw != nil })
}

// loginIn reports whether a login comes before the handler in a list of routes. paths are
// the paths that the routes around the handler match.
func loginIn(routes caddyhttp.RouteList, paths []string) bool {
	last := beingProvisioned(routes)
	if last < 0 {
		return false
	}
	for _, route := range routes[:last] {
		if slices.ContainsFunc(route.Handlers, isLogin) && coversPaths(route.MatcherSets, paths) {
			return true
		}
	}
	return slices.ContainsFunc(routes[last].HandlersRaw, func(raw json.RawMessage) bool {
		var handler struct{ Handler string }
		return json.Unmarshal(raw, &handler) == nil && isLoginName(handler.Handler)
	})
}

func isLogin(handler caddyhttp.MiddlewareHandler) bool {
	module, ok := handler.(caddy.Module)
	return ok && isLoginName(module.CaddyModule().ID.Name())
}

// isLoginName reports whether the named handler authenticates requests. forward_auth expands to a
// reverse_proxy. Any other reverse_proxy ends the route, so the page is not reached.
func isLoginName(name string) bool {
	return strings.Contains(name, "auth") || name == "reverse_proxy"
}

// coversPaths reports whether a login with these matchers applies to one of paths. Matchers of
// other kinds are assumed to match.
func coversPaths(login caddyhttp.MatcherSets, paths []string) bool {
	protected := pathsOf(login)
	if len(protected) == 0 {
		return true
	}
	return slices.ContainsFunc(protected, func(pattern string) bool {
		prefix := strings.TrimSuffix(pattern, "*")
		return prefix == "" || prefix == "/" || slices.ContainsFunc(paths, func(path string) bool { return strings.HasPrefix(path, prefix) })
	})
}

// pathsOf returns the patterns of all path matchers.
func pathsOf(sets caddyhttp.MatcherSets) (paths []string) {
	for _, set := range sets {
		for _, matcher := range set {
			if path, ok := matcher.(*caddyhttp.MatchPath); ok {
				paths = append(paths, *path...)
			}
		}
	}
	return paths
}
