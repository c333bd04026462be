package routing

import (
	"encoding/json"
	"net/http"
	"net/url"
	"slices"
	"strings"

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

// SeesRewrittenPath reports whether the handler may see a rewritten path where its author means the one that was
// sent. The handler's key tells it from the others in its route. Call it after MatchBeforeRewrites.
func (p *Place) SeesRewrittenPath(key string) bool {
	if len(p.from) == 0 {
		return false
	}

	// A Caddyfile joins neighbours with equal matchers into one route, which matches before any of them runs.
	own := &p.from[0]
	before := own.HandlersRaw[:max(0, slices.IndexFunc(own.HandlersRaw, p.isOwn(key)))]
	if slices.ContainsFunc(rewritesOf(&caddyhttp.Route{HandlersRaw: before}), changesPath) {
		return true
	}

	matchers := slices.Concat(own.MatcherSets...)
	hasPathMatcher := has[*caddyhttp.MatchPath](matchers) || has[*caddyhttp.MatchPathRE](matchers)
	return slices.ContainsFunc(p.rewriters, func(route *caddyhttp.Route) bool {
		if hasPathMatcher {
			return acceptsBothPaths(matchers, route)
		}
		return !isHandlePath(route) && slices.ContainsFunc(rewritesOf(route), changesPath)
	})
}

// isHandlePath reports whether a route looks like the one with which handle_path strips its prefix.
func isHandlePath(route *caddyhttp.Route) bool {
	if len(route.Handlers) != 1 || has[*caddyhttp.MatchPath](slices.Concat(route.MatcherSets...)) {
		return false
	}
	handler, ok := route.Handlers[0].(*rewrite.Rewrite)
	return ok && handler.StripPathPrefix != ""
}

// acceptsBothPaths reports whether a path matcher accepts a path both before and after the rewrites of a route.
// It tries each pattern of the matcher as a path. A rewrite that only appends to it does not count.
func acceptsBothPaths(matchers caddyhttp.MatcherSet, route *caddyhttp.Route) bool {
	for _, own := range pathMatchers(matchers) {
		for _, pattern := range *own {
			s := newSample(pattern)
			s.rewrite(route)
			if s.matches(own) && !strings.HasPrefix(s.URL.Path, pattern) {
				return true
			}
		}
	}
	return false
}

func pathMatchers(set caddyhttp.MatcherSet) (found []*caddyhttp.MatchPath) {
	for _, matcher := range set {
		if path, ok := matcher.(*caddyhttp.MatchPath); ok {
			found = append(found, path)
		}
	}
	return found
}

// isOwn returns a function that reports whether JSON configures the handler, which has this key.
func (p *Place) isOwn(key string) func(json.RawMessage) bool {
	return func(raw json.RawMessage) bool { return !p.isOther(raw) && configOf(raw).Key == key }
}

// isOther reports whether raw configures another module than the handler's.
func (p *Place) isOther(raw json.RawMessage) bool {
	return configOf(raw).Handler != caddy.GetModuleName(p.handler)
}

func isRewrite(raw json.RawMessage) bool { return configOf(raw).Handler == "rewrite" }

func changesMethod(route *caddyhttp.Route) bool {
	return slices.ContainsFunc(rewritesOf(route), func(handler *rewrite.Rewrite) bool { return handler.Method != "" })
}

// changesPath reports whether a rewrite may change more of a path than its end.
func changesPath(handler *rewrite.Rewrite) bool {
	replaces := handler.URI != "" && handler.URI[0] != '?'
	return replaces || handler.StripPathPrefix != "" || len(handler.URISubstring) > 0 || len(handler.PathRegexp) > 0
}

// rewritesOf returns the rewrites in a route. An enclosing route has only its JSON yet.
func rewritesOf(route *caddyhttp.Route) (found []*rewrite.Rewrite) {
	for _, raw := range route.HandlersRaw {
		handler := new(rewrite.Rewrite)
		if isRewrite(raw) && json.Unmarshal(raw, handler) == nil {
			found = append(found, handler)
		}
	}

	for _, handler := range route.Handlers {
		switch handler := handler.(type) {
		case *rewrite.Rewrite:
			found = append(found, handler)
		case *caddyhttp.Subroute:
			for i := range handler.Routes {
				found = append(found, rewritesOf(&handler.Routes[i])...)
			}
		}
	}
	return found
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
