package statuspage

import (
	"net/http"
	"strings"
	"sync"

	"github.com/caddyserver/caddy/v2"
	"go.uber.org/zap"

	"github.com/caddylock/caddylock/caddymodule/internal/listeners"
	"github.com/caddylock/caddylock/internal/logline"
)

// hasLogin reports whether the site has checked a login of the sender of r. The sender's address and the header
// Host do not count, because a proxy on this machine gives them to anyone's request.
func hasLogin(r *http.Request) bool {
	// forward_auth names no user. It is a reverse_proxy that passes a request on after a status of 2xx.
	passedForwardAuth := strings.HasPrefix(placeholder(r, "http.reverse_proxy.status_code"), "2")
	return passedForwardAuth || placeholder(r, "http.auth.user.id") != ""
}

// warnedListeners is the set of addresses that warnIfUnprotected has logged.
var warnedListeners sync.Map

// warnIfUnprotected warns, once per address, if other machines can reach the page without
// authenticating. It must be called from Provision.
func warnIfUnprotected(ctx caddy.Context) {
	site := listeners.SiteOf(ctx)
	for _, addr := range site.Listen {
		if !site.Open || !listeners.IsReachable(addr) {
			continue
		}
		if _, warned := warnedListeners.LoadOrStore(addr.String(), true); !warned {
			logline.Printable(ctx.Logger()).Warn("anyone who can open the status page can force-release locks, or hand off, unless there are access rules; add basic_auth before lock_status, or remove force_release and handoff",
				zap.String("event", "open-status-page"), zap.Stringer("listen", addr))
		}
	}
}
