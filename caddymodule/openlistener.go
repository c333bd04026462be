package caddymodule

import (
	"slices"
	"sync"

	"github.com/caddyserver/caddy/v2"
	"go.uber.org/zap"

	"github.com/caddylock/caddylock/caddymodule/internal/listeners"
	"github.com/caddylock/caddylock/internal/logline"
	"github.com/caddylock/caddylock/replication/access"
)

// warnedListeners records the warnings already logged, so that a reload does not repeat them.
var warnedListeners sync.Map

// warnOfOpenListener warns if a server exposes locks or access tokens to other machines.
func (a *App) warnOfOpenListener(server listeners.Server, log *zap.Logger) {
	a.warnOfExposure(server.Listen, server.AdmitsAnyone(), server.AdmitsUnencrypted(), log)
}

// WarnOfOpenSite warns if the HTTP handler that is being provisioned exposes locks or access tokens
// to other machines, as an open listener does. Call it after [NewFrontEnd].
func WarnOfOpenSite(ctx caddy.Context) {
	if app, err := ctx.App("lock"); err == nil {
		site := listeners.SiteOf(ctx)
		app.(*App).warnOfExposure(site.Listen, site.Open, site.Unencrypted, logline.Printable(ctx.Logger()))
	}
}

func (a *App) warnOfExposure(listen []caddy.NetworkAddress, open, unencrypted bool, log *zap.Logger) {
	rules := a.settings.options.Access
	for _, addr := range listen {
		if !listeners.IsReachable(addr) {
			continue
		}
		first := func(event string) bool {
			_, warned := warnedListeners.LoadOrStore(event+" "+addr.String(), true)
			return !warned
		}
		if open && rules == nil && first("open-listener") {
			log.Warn("anyone who can reach this port can take or release any lock; add access rules to the global lock block, or require a verified client certificate (client_auth with a trust_pool)",
				zap.String("event", "open-listener"), zap.Stringer("listen", addr))
		}
		if open && rules != nil && allowsAnyAnonymousLock(rules) && first("open-access") {
			log.Warn("anonymous clients can take or release any lock; move 'allow acquire *' and 'allow release *' into client blocks, or require a verified client certificate (client_auth with a trust_pool)",
				zap.String("event", "open-access"), zap.Stringer("listen", addr))
		}
		if unencrypted && a.Access.hasTokens() && first("clear-access-tokens") {
			log.Warn("access tokens reach this listener unencrypted; put tls before lock in its routes, or serve lock_api over HTTPS",
				zap.String("event", "clear-access-tokens"), zap.Stringer("listen", addr))
		}
	}
}

// anyKey is a key that only a rule for all keys matches.
const anyKey = "\x01any key"

// allowsAnyAnonymousLock reports whether an anonymous client may acquire or release every key that
// no rule denies.
func allowsAnyAnonymousLock(rules *access.Rules) bool {
	return rules.Identify(new(access.Credentials)).May(access.Acquire|access.Release, []byte(anyKey))
}

// hasTokens reports whether any client authenticates with an access token. a may be nil.
func (a *Access) hasTokens() bool {
	return a != nil && slices.ContainsFunc(a.Clients, func(c AccessClient) bool { return len(c.TokenSHA256) > 0 })
}
