package statuspage

import (
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
)

// forwardingHeaders are those that proxies add to a request.
var forwardingHeaders = []string{"Forwarded", "Via", "X-Forwarded-For", "X-Forwarded-Host", "X-Forwarded-Proto", "X-Real-Ip"}

// isStranger reports whether the sender of r has passed no login, and may be on another machine.
func isStranger(r *http.Request) bool { return !hasLoggedIn(r) && !isLocalVisitor(r) }

// hasLoggedIn reports whether the site has checked who sent r.
func hasLoggedIn(r *http.Request) bool {
	hasVerifiedCertificate := r.TLS != nil && len(r.TLS.VerifiedChains) > 0
	// forward_auth names no user. It is a reverse_proxy that passes a request on after a status of 2xx.
	passedForwardAuth := strings.HasPrefix(placeholder(r, "http.reverse_proxy.status_code"), "2")
	return hasVerifiedCertificate || passedForwardAuth || placeholder(r, "http.auth.user.id") != ""
}

// isLocalVisitor reports whether r comes from this machine, and shows no sign of a proxy. A proxy that adds no
// header usually keeps the public name, as HAProxy does, or speaks HTTP/1.0, as nginx does.
func isLocalVisitor(r *http.Request) bool {
	from, err := netip.ParseAddrPort(r.RemoteAddr) // A Unix socket has no such address.
	if err == nil && !from.Addr().IsLoopback() {
		return false
	}

	isForwarded := slices.ContainsFunc(forwardingHeaders, func(name string) bool { return r.Header[name] != nil })
	return !isForwarded && r.ProtoAtLeast(1, 1) && namesThisMachine(r.Host)
}

// namesThisMachine reports whether hostport means the sender's own machine wherever it is typed.
func namesThisMachine(hostport string) bool {
	host := strings.ToLower((&url.URL{Host: hostport}).Hostname())
	if addr, err := netip.ParseAddr(host); err == nil {
		return addr.IsLoopback()
	}
	return host == "localhost" || strings.HasSuffix(host, ".localhost")
}
