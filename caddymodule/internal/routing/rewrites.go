package routing

import (
	"encoding/json"
	"net/http"
	"net/url"
	"slices"

	"github.com/caddyserver/caddy/v2"
	"github.com/caddyserver/caddy/v2/modules/caddyhttp"
	"github.com/caddyserver/caddy/v2/modules/caddyhttp/rewrite"
)

// MatchBeforeRewrites makes the handler's route also match the paths that a request had before the
// rewrites on its way. A Caddyfile runs those first, wherever they are written. It returns false if
// a rewrite can still hide a request from the handler. Call it only in Provision.
func (p *Place) MatchBeforeRewrites() bool {
	if len(p.rewriters) == 0 || has[*earlierPaths](slices.Concat(p.from[0].MatcherSets...)) {
		return true
	}

	own := &p.from[0]
	earlier := &earlierPaths{route: own}
	complete := true
	for _, set := range own.MatcherSets {
		switch {
		case has[*caddyhttp.MatchPath](set), has[*caddyhttp.MatchPathRE](set):
			earlier.sets = append(earlier.sets, set)
		case uses[*caddyhttp.MatchExpression](set), uses[*caddyhttp.MatchQuery](set),
			uses[*caddyhttp.MatchPath](set), uses[*caddyhttp.MatchPathRE](set):
			complete = false // It may describe the requests to leave out.
		}
		if uses[*caddyhttp.MatchMethod](set) && slices.ContainsFunc(p.rewriters, changesMethod) {
			complete = false
		}
	}

	// A Caddyfile joins neighbours with equal matchers into one route. They must not match more.
	switch {
	case p.isOther(own.HandlersRaw[len(own.HandlersRaw)-1]):
		return true // A request that skips the handler also skips the one that it guards.
	case len(earlier.sets) == 0:
		return complete
	case slices.ContainsFunc(own.HandlersRaw, p.isOther):
		return false
	}

	own.MatcherSets = append(own.MatcherSets, caddyhttp.MatcherSet{earlier})
	for _, route := range p.rewriters {
		earlier.watch(route)
	}
	return complete
}

// MatchedURL returns the URL from before a rewrite by which the handler's route has matched r. It returns nil
// if the route has matched r as it is.
func (p *Place) MatchedURL(r *http.Request) *url.URL {
	if len(p.rewriters) == 0 {
		return nil
	}

	records, _ := caddyhttp.GetVar(r.Context(), recordsVar).([]record)
	for i, seen := range records {
		if seen.matched && seen.owner.route == &p.from[0] {
			return &records[i].url
		}
	}
	return nil
}

// SeesReplacedPath reports whether a rewrite may replace the whole path before the handler, which has no
// matcher for the earlier one. Call it after MatchBeforeRewrites.
func (p *Place) SeesReplacedPath() bool {
	return slices.ContainsFunc(p.rewriters, replacesPath) && !has[*earlierPaths](slices.Concat(p.from[0].MatcherSets...))
}

// isOther reports whether raw configures another module than the handler's.
func (p *Place) isOther(raw json.RawMessage) bool {
	return configOf(raw).Handler != caddy.GetModuleName(p.handler)
}

func isRewrite(raw json.RawMessage) bool { return configOf(raw).Handler == "rewrite" }

func rewrites(route caddyhttp.Route) bool {
	return slices.ContainsFunc(route.Handlers, func(handler caddyhttp.MiddlewareHandler) bool {
		_, direct := handler.(*rewrite.Rewrite)
		sub, nested := handler.(*caddyhttp.Subroute)
		return direct || nested && slices.ContainsFunc(sub.Routes, rewrites)
	})
}

func changesMethod(route *caddyhttp.Route) bool {
	return hasRewrite(route, func(c handlerConfig) bool { return c.Method != "" })
}

func replacesPath(route *caddyhttp.Route) bool {
	return hasRewrite(route, func(c handlerConfig) bool { return c.URI != "" && c.URI[0] != '?' })
}

// hasRewrite reports whether a route has a wanted rewrite. An enclosing route has only its JSON yet.
func hasRewrite(route *caddyhttp.Route, wanted func(handlerConfig) bool) bool {
	for _, raw := range route.HandlersRaw {
		if isRewrite(raw) && wanted(configOf(raw)) {
			return true
		}
	}

	return slices.ContainsFunc(route.Handlers, func(handler caddyhttp.MiddlewareHandler) bool {
		switch handler := handler.(type) {
		case *rewrite.Rewrite:
			return wanted(handlerConfig{Method: handler.Method, URI: handler.URI})
		case *caddyhttp.Subroute:
			return slices.ContainsFunc(handler.Routes, func(inner caddyhttp.Route) bool { return hasRewrite(&inner, wanted) })
		}
		return false
	})
}

// uses is like has, but also looks inside the matcher "not".
func uses[Matcher any](set caddyhttp.MatcherSet) bool {
	return has[Matcher](set) || slices.ContainsFunc(set, func(matcher any) bool {
		not, ok := matcher.(*caddyhttp.MatchNot)
		return ok && slices.ContainsFunc(not.MatcherSets, uses[Matcher])
	})
}

func has[Matcher any](set caddyhttp.MatcherSet) bool {
	return slices.ContainsFunc(set, func(matcher any) bool {
		_, ok := matcher.(Matcher)
		return ok
	})
}

// earlierPaths is a matcher that applies its sets to the URLs that its recorders have seen.
type earlierPaths struct {
	route *caddyhttp.Route
	sets  caddyhttp.MatcherSets
}

// recordsVar names the variable of a request that has its records.
const recordsVar = "lock.earlier_urls"

type record struct {
	owner *earlierPaths
	url   url.URL
	// matched reports whether the owner has accepted the request because of this URL.
	matched bool
}

// watch records the URL of each request that the route matches.
func (e *earlierPaths) watch(route *caddyhttp.Route) {
	if len(route.MatcherSets) == 0 {
		route.MatcherSets = caddyhttp.MatcherSets{nil}
	}
	for i := range route.MatcherSets {
		route.MatcherSets[i] = append(route.MatcherSets[i], recorder{e})
	}
}

// MatchWithError implements [caddyhttp.RequestMatcherWithError].
func (e *earlierPaths) MatchWithError(r *http.Request) (bool, error) {
	records, _ := caddyhttp.GetVar(r.Context(), recordsVar).([]record)
	for i, seen := range records {
		if seen.owner != e {
			continue
		}

		earlier := *r
		earlier.URL = &seen.url
		if matches, err := e.sets.AnyMatchWithError(&earlier); matches || err != nil {
			records[i].matched = matches
			return matches, err
		}
	}
	return false, nil
}

// recorder is a matcher that matches every request, and records its URL.
type recorder struct{ owner *earlierPaths }

// MatchWithError implements [caddyhttp.RequestMatcherWithError].
func (m recorder) MatchWithError(r *http.Request) (bool, error) {
	records, _ := caddyhttp.GetVar(r.Context(), recordsVar).([]record)
	caddyhttp.SetVar(r.Context(), recordsVar, append(records, record{owner: m.owner, url: *r.URL}))
	return true, nil
}
