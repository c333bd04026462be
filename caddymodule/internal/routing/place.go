package routing

import (
	"encoding/json"
	"iter"
	"maps"
	"net/http"
	"slices"

	"github.com/caddyserver/caddy/v2"
	"github.com/caddyserver/caddy/v2/modules/caddyhttp"
)

// Place is the position of a handler in its block of routes. The zero Place has no routes around it.
type Place struct {
	handler caddyhttp.MiddlewareHandler
	// from has the rest of the block, beginning with the handler's own route.
	from caddyhttp.RouteList
	// rewriters are the routes of this block and the enclosing ones that may rewrite a request first.
	rewriters []*caddyhttp.Route
	// InResponse reports whether the handler runs on behalf of another one, as in handle_response.
	InResponse bool
	// Detached reports whether the handler is in a named route or an error route, so that the handlers
	// before it are unknown.
	Detached bool
	// proxied reports whether a reverse_proxy answers every request before the handler's route.
	proxied bool
}

// PlaceOf returns the place of the handler that is being provisioned.
//
// Reliance: Caddy provisions a block's matchers first, and then drops the JSON of each route in turn. A
// handler cannot see its matcher or its neighbours. See TestLimitHoldsBesideARewrite and
// TestOneUserCannotFillTheCommonQueue.
func PlaceOf(ctx caddy.Context, handler caddyhttp.MiddlewareHandler) Place {
	p := Place{handler: handler}
	ancestors := ctx.Modules()
	for _, module := range ancestors[:max(0, len(ancestors)-1)] {
		switch module := module.(type) {
		case *caddyhttp.App:
			p.enter(Routes(ctx.Value(caddyhttp.ServerCtxKey).(*caddyhttp.Server)))
		case *caddyhttp.Subroute:
			p.enter(module.Routes)
		case caddyhttp.MiddlewareHandler:
			p = Place{handler: handler, InResponse: true}
		}
	}
	return p
}

// enter moves the place into a nested block, to the route that is being provisioned.
func (p *Place) enter(block caddyhttp.RouteList) {
	if len(p.from) > 0 && slices.ContainsFunc(p.from[0].HandlersRaw, isRewrite) {
		p.rewriters = append(p.rewriters, &p.from[0])
	}

	if p.proxiesBefore(isSubroute) {
		p.proxied = true
	}

	// Caddy drops the JSON of each route when it has provisioned the route's handlers.
	own := slices.IndexFunc(block, func(route caddyhttp.Route) bool { return route.HandlersRaw != nil })
	if own < 0 {
		*p = Place{handler: p.handler, InResponse: p.InResponse, Detached: true}
		return
	}

	p.from = block[own:]
	p.proxied = p.proxied || slices.ContainsFunc(block[:own], alwaysProxies)
	for i, route := range block[:own] {
		excludesOwn := route.Terminal || route.Group != "" && route.Group == block[own].Group
		if !excludesOwn && len(rewritesOf(&route)) > 0 {
			p.rewriters = append(p.rewriters, &block[i])
		}
	}
}

// handlerConfig has the fields that this package reads from the JSON of a handler.
type handlerConfig struct {
	Handler        string            `json:"handler"`
	Key            string            `json:"key"`
	HandleResponse []json.RawMessage `json:"handle_response"`
}

func configOf(raw json.RawMessage) (config handlerConfig) {
	_ = json.Unmarshal(raw, &config) // Other modules may use these names for other types.
	return config
}

func isSubroute(raw json.RawMessage) bool { return configOf(raw).Handler == "subroute" }

// Following yields the later handlers of the block that r will reach, provided that none of them
// changes or answers it.
func (p *Place) Following(r *http.Request) iter.Seq[caddyhttp.MiddlewareHandler] {
	return func(yield func(caddyhttp.MiddlewareHandler) bool) {
		if len(p.from) == 0 {
			return
		}

		own := p.from[0]
		own.Handlers = own.Handlers[slices.Index(own.Handlers, p.handler)+1:]
		if walkRoute(&own, r, yield) {
			walk(p.from[1:], r, yield)
		}
	}
}

// walk yields the handlers of the routes that match r, and reports whether the walk may go on.
func walk(routes caddyhttp.RouteList, r *http.Request, yield func(caddyhttp.MiddlewareHandler) bool) bool {
	for i := range routes {
		matches, err := routes[i].MatcherSets.AnyMatchWithError(r)
		if err != nil || matches && !walkRoute(&routes[i], r, yield) {
			return false
		}
	}
	return true
}

// walkRoute ends the walk after a route that excludes later ones.
func walkRoute(route *caddyhttp.Route, r *http.Request, yield func(caddyhttp.MiddlewareHandler) bool) bool {
	for _, handler := range route.Handlers {
		sub, nested := handler.(*caddyhttp.Subroute)
		if nested && !walk(sub.Routes, r, yield) || !nested && !yield(handler) {
			return false
		}
	}
	return !route.Terminal && route.Group == ""
}

// LeadsToPolicy reports whether the rest of the block has a reverse_proxy with the named lb_policy.
// Call it only in Provision.
func (p *Place) LeadsToPolicy(name string) bool {
	for _, route := range p.from {
		for _, raw := range route.HandlersRaw {
			var handler any
			if json.Unmarshal(raw, &handler) == nil && hasPolicy(handler, name) {
				return true
			}
		}
	}
	return false
}

func hasPolicy(value any, name string) bool {
	switch value := value.(type) {
	case []any:
		return slices.ContainsFunc(value, func(element any) bool { return hasPolicy(element, name) })
	case map[string]any:
		selection, _ := value["selection_policy"].(map[string]any)
		return selection["policy"] == name || hasPolicy(slices.Collect(maps.Values(value)), name)
	}
	return false
}
