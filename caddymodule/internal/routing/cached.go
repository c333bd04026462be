package routing

import (
	"encoding/json"
	"slices"

	"github.com/caddyserver/caddy/v2"
	"github.com/caddyserver/caddy/v2/modules/caddyhttp"
)

// FollowsCache reports whether a handler named cache stands before the handler, in its block or an enclosing
// one. The handler's key tells it from the others in its route. Call it only in Provision.
func (p *Place) FollowsCache(key string) bool {
	return p.cached || p.cachesBefore(p.isOwn(key))
}

// cachesBefore reports whether the current route has a cache before the first wanted handler.
func (p *Place) cachesBefore(wanted func(json.RawMessage) bool) bool {
	if len(p.from) == 0 {
		return false
	}

	handlers := p.from[0].HandlersRaw
	before := handlers[:max(0, slices.IndexFunc(handlers, wanted))]
	return slices.ContainsFunc(before, func(raw json.RawMessage) bool { return configOf(raw).Handler == "cache" })
}

func isCache(handler caddyhttp.MiddlewareHandler) bool {
	return caddy.GetModuleName(handler) == "cache"
}
