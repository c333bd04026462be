package listeners

import (
	"cmp"
	"net"
	"strconv"
	"strings"

	"github.com/caddyserver/caddy/v2"
	"github.com/caddyserver/caddy/v2/modules/caddyhttp"
)

// URLOf returns a URL of the HTTP handler that is being provisioned, or "" if its server has no TCP port.
func URLOf(ctx caddy.Context) string {
	server, ok := ctx.Value(caddyhttp.ServerCtxKey).(*caddyhttp.Server)
	if !ok {
		return ""
	}

	var host, path string
	for _, routes := range routesAround(ctx, server) {
		i := beingProvisioned(routes)
		if i < 0 {
			continue
		}
		if hosts := patternsOf[caddyhttp.MatchHost](routes[i].MatcherSets); len(hosts) > 0 {
			host = hosts[0]
		}
		if paths := patternsOf[caddyhttp.MatchPath](routes[i].MatcherSets); len(paths) > 0 {
			path += strings.TrimRight(paths[0], "/*")
		}
	}

	scheme := "http://"
	if len(server.TLSConnPolicies) > 0 {
		scheme = "https://"
	}
	for _, addr := range parseListen(server.Listen) {
		if strings.HasPrefix(addr.Network, "tcp") {
			port := strconv.FormatUint(uint64(addr.StartPort), 10)
			return scheme + net.JoinHostPort(cmp.Or(host, addr.Host, "localhost"), port) + path
		}
	}
	return ""
}
