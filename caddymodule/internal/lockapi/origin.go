package lockapi

import (
	"net/http"
	"net/netip"
	"net/url"
	"strings"

	"github.com/caddylock/caddylock/lockcore/wire"
)

var sameOrigin = http.NewCrossOriginProtection()

// checkOrigin rejects a request with which a web page on another site would change a lock.
func (h *Handler) checkOrigin(r *http.Request) error {
	if sameOrigin.Check(r) != nil {
		return newProblem(http.StatusForbidden, wire.CodeDenied, "a web page on another origin may not change locks; send the request from a server")
	}
	if mayBeRebound(r.Header.Get("Origin")) && !h.IsOwnHost(r) {
		return newProblem(http.StatusForbidden, wire.CodeDenied, "a web page at %.100q may not change locks, because anyone can point a name at this server; use HTTPS, or put the name in the site's address", r.Host)
	}
	return nil
}

// mayBeRebound reports whether a page could have reached this server by DNS rebinding. Its owner
// then points the page's own name at the server, so the browser sees a single origin. That fails
// with HTTPS, with an IP address, and with the names that browsers resolve to loopback themselves.
func mayBeRebound(origin string) bool {
	if !strings.HasPrefix(origin, "http://") {
		return false
	}
	page, err := url.Parse(origin)
	if err != nil {
		return true
	}
	_, notIP := netip.ParseAddr(page.Hostname())
	return notIP != nil && !strings.HasSuffix("."+page.Hostname(), ".localhost")
}
