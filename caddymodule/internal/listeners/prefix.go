package listeners

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/caddyserver/caddy/v2"
	"github.com/caddyserver/caddy/v2/modules/caddyhttp"
	"github.com/caddyserver/caddy/v2/modules/caddyhttp/rewrite"
)

// UnstrippedPath returns a pattern such as /locks/* that leads to the HTTP handler that is being
// provisioned, if no rewrite comes before the handler. Otherwise it returns "".
func UnstrippedPath(ctx caddy.Context) (pattern string) {
	server, ok := ctx.Value(caddyhttp.ServerCtxKey).(*caddyhttp.Server)
	if !ok {
		return ""
	}
	for _, routes := range routesAround(ctx, server) {
		i := beingProvisioned(routes)
		if i < 0 {
			continue
		}
		if slices.ContainsFunc(routes[:i+1], rewrites) {
			return ""
		}
		for _, path := range patternsOf[caddyhttp.MatchPath](routes[i].MatcherSets) {
			if strings.Trim(path, "/*") != "" && strings.HasSuffix(path, "*") {
				pattern = path
			}
		}
	}
	return pattern
}

// rewrites reports whether a route has a rewrite handler, provisioned or not.
func rewrites(route caddyhttp.Route) bool {
	return slices.ContainsFunc(route.Handlers, func(handler caddyhttp.MiddlewareHandler) bool {
		_, ok := handler.(*rewrite.Rewrite)
		return ok
	}) || slices.ContainsFunc(route.HandlersRaw, func(raw json.RawMessage) bool {
		var handler struct{ Handler string }
		return json.Unmarshal(raw, &handler) == nil && handler.Handler == "rewrite"
	})
}
