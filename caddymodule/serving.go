package caddymodule

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/caddyserver/caddy/v2"
	"go.uber.org/zap"

	"github.com/caddylock/caddylock/replication/logline"
)

// addServers remembers the servers of the configuration that serve locks, and refuses one
// whose clients would not reach it. It is for the Provision of a handler.
func (a *App) addServers(ctx caddy.Context) error {
	log := logline.Printable(ctx.Logger())
	known := len(a.servers)
	for _, server := range lockServers(ctx) {
		if !slices.ContainsFunc(a.servers, server.isSame) {
			a.servers = append(a.servers, server)
		}
	}
	added := slices.Clone(a.servers[known:])
	if len(added) == 0 {
		return nil
	}
	// It provisions the other apps, whose handlers may add servers, too.
	others := neighbours(ctx, a.servers)
	for _, server := range added {
		if err := checkPort(ctx, server, log); err != nil {
			return err
		}
		if err := checkNeighbours(server, others); err != nil {
			return err
		}
		if err := a.revocations.trust(ctx, server); err != nil {
			return err
		}
		warnOfExposure(server, a.settings.options.Access, a.Access.hasTokens(), log)
	}
	return nil
}

func (s lockServer) isSame(other lockServer) bool { return s.app == other.app && s.name == other.name }

// warnOfNoServer tells the operator that the options alone serve nothing. It is for the
// end of Provision: the other apps are provisioned now if they have not been, and their
// handlers use this one.
func (a *App) warnOfNoServer(ctx caddy.Context) {
	if len(lockServers(ctx)) > 0 {
		return // its handler is being provisioned
	}
	for _, name := range []string{"layer4", "http"} {
		if _, err := ctx.AppIfConfigured(name); err != nil && !errors.Is(err, caddy.ErrNotConfigured) {
			return // Caddy refuses the configuration
		}
	}
	if len(a.servers) == 0 {
		logline.Printable(ctx.Logger()).Warn("no locks are served: lock is configured, but no listener has the lock handler; add a layer4 server at an address such as :7301 with a route to lock",
			zap.String("event", "no-listener"))
	}
}

// startedHandler is called when all apps of the configuration have started.
type startedHandler struct{ app *App }

// Handle implements [caddyevents.Handler].
func (h startedHandler) Handle(context.Context, caddy.Event) error {
	var listen []string
	for _, server := range h.app.servers {
		for _, addr := range server.listen {
			if !strings.HasPrefix(addr.Network, "udp") {
				listen = append(listen, addr.String())
			}
		}
	}
	if len(listen) > 0 {
		slices.Sort(listen)
		h.app.settings.log.Info("listening for lock clients", zap.String("event", "listening"), zap.Strings("listen", slices.Compact(listen)))
	}
	return nil
}
