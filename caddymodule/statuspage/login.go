package statuspage

import (
	"sync"

	"github.com/caddyserver/caddy/v2"
	"go.uber.org/zap"

	"github.com/caddylock/caddylock/caddymodule/internal/listeners"
	"github.com/caddylock/caddylock/internal/logline"
)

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
