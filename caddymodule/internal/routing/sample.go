package routing

import (
	"context"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/caddyserver/caddy/v2"
	"github.com/caddyserver/caddy/v2/modules/caddyhttp"
)

// sampleDepth is how many segments stand for the end of a pattern.
const sampleDepth = 8

// sample is a made-up request, which shows what matchers and rewrites do with a path.
type sample struct {
	*http.Request
	repl *caddy.Replacer
}

func newSample(path string) sample {
	repl := caddy.NewReplacer()
	ctx := context.WithValue(context.Background(), http.LocalAddrContextKey, new(net.TCPAddr))
	r := &http.Request{URL: &url.URL{Path: path}}
	return sample{caddyhttp.PrepareRequest(r.WithContext(ctx), repl, nil, new(caddyhttp.Server)), repl}
}

func (s sample) matches(m *caddyhttp.MatchPath) bool {
	matches, _ := m.MatchWithError(s.Request) // A path matcher never fails.
	return matches
}

// rewrite applies the rewrites of a route, unless the route is for other paths.
func (s sample) rewrite(route *caddyhttp.Route) {
	conditions := pathMatchers(slices.Concat(route.MatcherSets...))
	if len(conditions) > 0 && !slices.ContainsFunc(conditions, s.matches) {
		return
	}
	for _, handler := range rewritesOf(route) {
		handler.Rewrite(s.Request, s.repl)
	}
}

// MatcherFixes reports whether a value is the same for all paths that the handler's matcher accepts, although it
// would vary after the rewrites. Its author then means the rewritten path, as with {path.0} for /api/* beside
// "uri strip_prefix /api". Call it only in Provision.
func (p *Place) MatcherFixes(value func(*caddy.Replacer) string) bool {
	if len(p.rewriters) == 0 {
		return false
	}

	patterns := patternsOf(slices.Concat(p.from[0].MatcherSets...))
	matched, rewritten := make(map[string]bool), make(map[string]bool)
	for _, pattern := range patterns {
		for _, word := range []string{"one", "other"} {
			s := newSample(fillPattern(pattern, word))
			seen := value(s.repl)
			for _, route := range p.rewriters {
				s.rewrite(route)
				if s.matches(&patterns) {
					seen = value(s.repl)
				}
			}
			matched[seen] = true
			rewritten[value(s.repl)] = true
		}
	}
	return len(matched) == 1 && len(rewritten) > 1
}

// patternsOf returns the patterns of the path matchers. A path_regexp counts with the segments that it begins with.
func patternsOf(set caddyhttp.MatcherSet) (patterns caddyhttp.MatchPath) {
	for _, matcher := range set {
		switch m := matcher.(type) {
		case *caddyhttp.MatchPath:
			patterns = append(patterns, *m...)
		case *caddyhttp.MatchPathRE:
			if re, err := regexp.Compile(strings.TrimPrefix(m.Pattern, "^")); err == nil {
				prefix, _ := re.LiteralPrefix()
				patterns = append(patterns, prefix[:strings.LastIndex(prefix, "/")+1]+"*")
			}
		}
	}
	return patterns
}

// fillPattern returns a path that has word wherever the pattern leaves a choice.
func fillPattern(pattern, word string) string {
	if start, open := strings.CutSuffix(pattern, "*"); open {
		pattern = strings.TrimSuffix(start, "/") + strings.Repeat("/*", sampleDepth)
	}
	return strings.ReplaceAll(pattern, "*", word)
}
