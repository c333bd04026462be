package listeners

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/caddyserver/caddy/v2"
	"github.com/caddyserver/caddy/v2/modules/caddyhttp"

	"github.com/caddylock/caddylock/caddymodule/internal/routing"
)

// Site describes who can reach an HTTP handler.
type Site struct {
	// Listen holds the addresses of the handler's server.
	Listen []caddy.NetworkAddress
	// Open reports whether the handler needs neither a login nor a verified client certificate.
	Open bool
	// Unencrypted reports whether the server has no TLS.
	Unencrypted bool
}

// SiteOf describes the site of the HTTP handler that is being provisioned.
func SiteOf(ctx caddy.Context) Site {
	server, ok := ctx.Value(caddyhttp.ServerCtxKey).(*caddyhttp.Server)
	if !ok {
		return Site{}
	}
	return Site{parseListen(server.Listen), !hasLogin(ctx, server) && !requiresClientCerts(server), len(server.TLSConnPolicies) == 0}
}

// requiresClientCerts reports whether the site that is being provisioned admits only verified
// client certificates. The first policy that names the site or has no names applies to it. Any
// policy may apply to a site without a name.
func requiresClientCerts(server *caddyhttp.Server) bool {
	var hosts []string
	routes := routing.Routes(server)
	if i := beingProvisioned(routes); i >= 0 {
		hosts = patternsOf[caddyhttp.MatchHost](routes[i].MatcherSets)
	}
	for _, policy := range server.TLSConnPolicies {
		var names []string
		_ = json.Unmarshal(policy.MatchersRaw["sni"], &names) // It may be absent.
		others := slices.DeleteFunc(slices.Clone(hosts), func(host string) bool { return len(names) == 0 || slices.Contains(names, host) })
		if len(hosts) > 0 && len(others) == len(hosts) {
			continue
		}
		var auth *clientAuth
		if raw, err := json.Marshal(policy.ClientAuthentication); err != nil || json.Unmarshal(raw, &auth) != nil || auth.admitsUnverified() {
			return false
		}
		if len(hosts) > 0 && len(others) == 0 {
			break
		}
		hosts = others
	}
	return len(server.TLSConnPolicies) > 0
}

// hasLogin reports whether requests have to pass a login before they get to the handler
// that is being provisioned. It looks at the routes of the server, and of each subroute that
// the handler is in.
func hasLogin(ctx caddy.Context, server *caddyhttp.Server) bool {
	lists := routesAround(ctx, server)
	var paths []string
	for _, routes := range lists {
		if i := beingProvisioned(routes); i >= 0 {
			paths = append(paths, patternsOf[caddyhttp.MatchPath](routes[i].MatcherSets)...)
		}
	}
	return slices.ContainsFunc(lists, func(routes caddyhttp.RouteList) bool { return loginIn(routes, paths) })
}

// routesAround returns the route lists of the server and of each subroute that contains the handler.
func routesAround(ctx caddy.Context, server *caddyhttp.Server) []caddyhttp.RouteList {
	lists := []caddyhttp.RouteList{routing.Routes(server)}
	for _, module := range ctx.Modules() {
		if sub, ok := module.(*caddyhttp.Subroute); ok {
			lists = append(lists, sub.Routes)
		}
	}
	return lists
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
// reverse_proxy. Any other reverse_proxy ends the route, so the handler is not reached.
func isLoginName(name string) bool {
	return strings.Contains(name, "auth") || name == "reverse_proxy"
}

// coversPaths reports whether a login with these matchers applies to one of paths. Matchers of
// other kinds are assumed to match.
func coversPaths(login caddyhttp.MatcherSets, paths []string) bool {
	protected := patternsOf[caddyhttp.MatchPath](login)
	if len(protected) == 0 {
		return true
	}
	return slices.ContainsFunc(protected, func(pattern string) bool {
		prefix := strings.TrimSuffix(pattern, "*")
		return prefix == "" || prefix == "/" || slices.ContainsFunc(paths, func(path string) bool { return strings.HasPrefix(path, prefix) })
	})
}

// patternsOf returns the patterns of all matchers of one type.
func patternsOf[M ~[]string](sets caddyhttp.MatcherSets) (patterns []string) {
	for _, set := range sets {
		for _, matcher := range set {
			if list, ok := matcher.(*M); ok {
				patterns = append(patterns, *list...)
			}
		}
	}
	return patterns
}
