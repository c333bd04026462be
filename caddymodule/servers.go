package caddymodule

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/caddyserver/caddy/v2"
	"go.uber.org/zap"

	"github.com/caddylock/caddylock/caddymodule/internal/listeners"
	"github.com/caddylock/caddylock/internal/logline"
)

// addServers records and checks the lock servers that the app does not know yet. Handler.Provision
// calls it.
func (a *App) addServers(ctx caddy.Context) error {
	log := logline.Printable(ctx.Logger())
	known := len(a.servers)
	for _, server := range listeners.Find(ctx) {
		listeners.KeepAccepting(ctx, server, log)
		if !slices.ContainsFunc(a.servers, server.Same) {
			a.servers = append(a.servers, server)
		}
	}
	added := slices.Clone(a.servers[known:])
	if len(added) == 0 {
		return nil
	}
	// This provisions the other apps, whose handlers may call addServers again.
	others := listeners.Bindings(ctx, a.servers)
	for _, server := range added {
		if err := listeners.CheckPort(ctx, server, log); err != nil {
			return err
		}
		if err := listeners.CheckConflicts(server, others); err != nil {
			return err
		}
		if err := a.addListenerTLS(ctx, server); err != nil {
			return err
		}
		a.warnOfOpenListener(server, log)
	}
	return nil
}

// warnOfNoServer warns if no listener has a lock handler, unless a single node serves HTTP handlers.
// It must run at the end of Provision, because it provisions the other apps, whose handlers use this app.
func (a *App) warnOfNoServer(ctx caddy.Context) {
	if len(listeners.Find(ctx)) > 0 {
		return // A lock handler is being provisioned.
	}
	a.hasFrontEnd = ctx.Value(byFrontEnd{}) != nil
	for _, name := range []string{"layer4", "http"} {
		if _, err := ctx.AppIfConfigured(name); err != nil && !errors.Is(err, caddy.ErrNotConfigured) {
			return // Caddy will reject the configuration.
		}
	}
	if len(a.servers) == 0 && (!a.hasFrontEnd || len(a.settings.cluster.Peers) > 1) {
		logline.Printable(ctx.Logger()).Warn("no locks are served: lock is configured, but no listener has the lock handler; add a layer4 server at an address such as :7301 with a route to lock",
			zap.String("event", "no-listener"))
	}
}

// otherListens is [replication.Settings.Listens].
func (a *App) otherListens(ctx context.Context, addr string) bool {
	conn, err := dialTCP(ctx, addr)
	if err != nil {
		return false
	}
	defer conn.Close()
	return !listeners.IsOwn(ctx, conn, a.servers)
}

// startedHandler logs the lock addresses once all apps have started.
type startedHandler struct{ app *App }

// Handle implements [caddyevents.Handler].
func (h startedHandler) Handle(context.Context, caddy.Event) error {
	var listen []string
	for _, server := range h.app.servers {
		for _, addr := range server.Listen {
			if !strings.HasPrefix(addr.Network, "udp") {
				listen = append(listen, addr.String())
			}
		}
	}
	if len(listen) > 0 {
		slices.Sort(listen)
		h.app.settings.log.Info("listening for lock clients",
			zap.String("event", "listening"), zap.Strings("listen", slices.Compact(listen)))
	}
	return nil
}
