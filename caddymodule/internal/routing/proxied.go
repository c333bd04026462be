package routing

import (
	"encoding/json"
	"slices"

	"github.com/caddyserver/caddy/v2/modules/caddyhttp"
	"github.com/caddyserver/caddy/v2/modules/caddyhttp/reverseproxy"
)

// FollowsProxy reports whether a reverse_proxy is known to answer every request before the handler. One
// with handle_response, such as forward_auth, may pass requests on. The handler's key tells it from the
// others in its route. Call it only in Provision.
func (p *Place) FollowsProxy(key string) bool {
	return p.proxied || p.proxiesBefore(p.isOwn(key))
}

// proxiesBefore reports whether a reverse_proxy ends the current route before the first wanted handler.
func (p *Place) proxiesBefore(wanted func(json.RawMessage) bool) bool {
	if len(p.from) == 0 {
		return false
	}

	proxied := false
	for _, raw := range p.from[0].HandlersRaw {
		if wanted(raw) {
			return proxied
		}
		config := configOf(raw)
		if config.Handler == "reverse_proxy" && len(config.HandleResponse) == 0 {
			proxied = true
		}
	}
	return false
}

// alwaysProxies reports whether a provisioned route ends every request with a reverse_proxy.
func alwaysProxies(route caddyhttp.Route) bool {
	if len(route.MatcherSets) > 0 || route.Group != "" {
		return false
	}

	return slices.ContainsFunc(route.Handlers, func(handler caddyhttp.MiddlewareHandler) bool {
		switch handler := handler.(type) {
		case *reverseproxy.Handler:
			return len(handler.HandleResponse) == 0
		case *caddyhttp.Subroute:
			return handler.Errors == nil && slices.ContainsFunc(handler.Routes, alwaysProxies)
		}
		return false
	})
}
