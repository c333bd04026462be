package listeners

import (
	"encoding/json"
	"net/netip"
	"slices"

	"github.com/caddyserver/caddy/v2"
	"github.com/caddyserver/caddy/v2/modules/caddyhttp"
)

// AdmitsAnyone reports whether some route lets arbitrary remote clients reach a lock handler without
// a verified certificate. It ignores the listen addresses.
func (s Server) AdmitsAnyone() bool {
	return slices.ContainsFunc(s.paths(), func(p path) bool { return !p.local && !p.listed && !p.verified })
}

// AdmitsUnencrypted reports whether some route lets remote clients reach a lock handler without TLS.
// It ignores the listen addresses.
func (s Server) AdmitsUnencrypted() bool {
	return slices.ContainsFunc(s.paths(), func(p path) bool { return !p.local && !p.tls })
}

// path records the guarantees that a sequence of matchers and handlers gives about a connection.
type path struct {
	local    bool // it comes from this machine
	listed   bool // it comes from an individually listed IP address
	tls      bool // it is encrypted
	verified bool // its client presented a verified certificate
	proxied  bool // a PROXY header may have replaced its source address
}

// routeConfig and handlerConfig mirror the relevant parts of caddy-l4's configuration.
type routeConfig struct {
	Match  []caddy.ModuleMap `json:"match"`
	Handle []json.RawMessage `json:"handle"`
}

type handlerConfig struct {
	Handler  string         `json:"handler"`
	Policies []policyConfig `json:"connection_policies"`
	Routes   []routeConfig  `json:"routes"`
}

// paths returns the guarantees of each path that leads to a lock handler.
func (s Server) paths() (found []path) {
	routes := make([]routeConfig, len(s.Routes))
	for i, r := range s.Routes {
		routes[i] = routeConfig{r.MatcherSetsRaw, r.HandlersRaw}
	}
	start := []path{{}}
	if s.tls != nil {
		start = followHandlers([]json.RawMessage{s.tls}, path{}, &found)
	}
	followRoutes(routes, start, &found)
	return found
}

// followRoutes appends the paths that reach a lock handler to found, and returns the paths that
// fall through. As in caddy-l4, a connection that passes one route continues with the next.
func followRoutes(routes []routeConfig, in []path, found *[]path) (out []path) {
	for _, r := range routes {
		out = nil
		for _, p := range in {
			if len(r.Match) > 0 {
				out = append(out, p)
			}
			out = append(out, followHandlers(r.Handle, p.matching(r.Match), found)...)
		}
		in = distinctPaths(out)
	}
	return in
}

// distinctPaths removes duplicates, so that the paths do not grow exponentially with the routes.
func distinctPaths(paths []path) (list []path) {
	for _, p := range paths {
		if !slices.Contains(list, p) {
			list = append(list, p)
		}
	}
	return list
}

// followHandlers is like followRoutes for the handlers of one route.
func followHandlers(handlers []json.RawMessage, p path, found *[]path) []path {
	for i, raw := range handlers {
		var h handlerConfig
		if json.Unmarshal(raw, &h) != nil {
			return nil
		}
		switch h.Handler {
		case "lock":
			*found = append(*found, p)
			return nil
		case "tls":
			p.tls, p.verified = true, p.verified || h.requiresCertificate()
		case "proxy_protocol":
			p.proxied = true // The handler also uses a header from outside its "allow" ranges.
		case "subroute":
			var out []path
			for _, through := range followRoutes(h.Routes, []path{p}, found) {
				out = append(out, followHandlers(handlers[i+1:], through, found)...)
			}
			return out
		}
	}
	return []path{p}
}

// requiresCertificate reports whether a tls handler admits only clients with a verified
// certificate. Every policy must require one, because the client selects the policy through SNI.
func (h *handlerConfig) requiresCertificate() bool {
	for _, policy := range h.Policies {
		if policy.ClientAuth.admitsUnverified() {
			return false
		}
	}
	return len(h.Policies) > 0
}

// matching adds the guarantees that hold if any of the matcher sets matches. An address from a
// PROXY header guarantees nothing.
func (p path) matching(sets []caddy.ModuleMap) path {
	if p.proxied || len(sets) == 0 {
		return p
	}
	isRemote := func(prefix netip.Prefix) bool { return !prefix.Addr().Unmap().IsLoopback() }
	isNetwork := func(prefix netip.Prefix) bool { return isRemote(prefix) && !prefix.IsSingleIP() }
	local, listed := true, true
	for _, set := range sets {
		ranges := remoteRanges(set)
		local = local && len(ranges) > 0 && !slices.ContainsFunc(ranges, isRemote)
		listed = listed && len(ranges) > 0 && !slices.ContainsFunc(ranges, isNetwork)
	}
	p.local, p.listed = p.local || local, p.listed || listed
	return p
}

// remoteRanges returns the remote_ip ranges of a matcher set. It returns nil if the set has none or
// a range cannot be parsed.
func remoteRanges(set caddy.ModuleMap) (ranges []netip.Prefix) {
	var from struct {
		Ranges []string `json:"ranges"`
	}
	if raw := set["remote_ip"]; raw == nil || json.Unmarshal(raw, &from) != nil {
		return nil
	}
	for _, text := range from.Ranges {
		prefix, err := caddyhttp.CIDRExpressionToPrefix(text)
		if err != nil {
			return nil
		}
		ranges = append(ranges, prefix.Masked())
	}
	return ranges
}
