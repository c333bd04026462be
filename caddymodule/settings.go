package caddymodule

import (
	"cmp"
	"fmt"
	"os"
	"time"

	"github.com/caddyserver/caddy/v2"
	"go.uber.org/zap"

	"github.com/caddylock/caddylock/caddymodule/internal/limits"
	"github.com/caddylock/caddylock/internal/durations"
	"github.com/caddylock/caddylock/internal/logline"
	"github.com/caddylock/caddylock/replication"
)

// settings are an app's validated options, with defaults applied.
type settings struct {
	options         replication.Options
	cluster         replication.Cluster
	storage         replication.Storage
	log             *zap.Logger
	audit           *zap.Logger // nil without the audit option
	shutdownTimeout time.Duration
	memory          limits.Memory
}

const (
	defaultShutdownTimeout  = 5 * time.Second
	defaultHandshakeTimeout = 10 * time.Second

	// The range of both timeouts.
	minTimeout = 100 * time.Millisecond
	maxTimeout = 10 * time.Minute
)

// resolve applies defaults and validates the options. maxClients is the number of client
// connections that fit the open file limit.
func (a *App) resolve(maxClients int, log *zap.Logger) (settings, error) {
	o, err := a.tableOptions()
	if err != nil {
		return settings{}, err
	}
	if o.Monitor, err = a.resolveMonitor(caddy.NewReplacer()); err != nil {
		return settings{}, err
	}
	if err := o.Validate(); err != nil {
		return settings{}, err
	}
	if o.Access, err = a.Access.rules(caddy.NewReplacer()); err != nil {
		return settings{}, err
	}
	warnOfIneffectiveRules(o.Access, time.Now(), log)
	a.Access.warnOfUnusedBlocks(log)
	a.warnOfTypos(caddy.NewReplacer(), log)
	if err := a.Access.checkQuotas(o); err != nil {
		return settings{}, err
	}
	if a.MaxConnections > maxClients {
		log.Warn("lowered max_connections to fit the open file limit; raise that limit (ulimit -n, LimitNOFILE)",
			zap.String("event", "max-connections-lowered"), zap.Int("max_connections", o.MaxConnections), zap.Int("lowered_to", maxClients))
	}
	if o.MaxConnections > maxClients {
		o.MaxConnections, o.UnloweredMaxConnections = maxClients, o.MaxConnections
	}
	timeout, err := resolveTimeout("shutdown_timeout", a.ShutdownTimeout, defaultShutdownTimeout)
	return settings{options: o, shutdownTimeout: timeout}, err
}

// resolveTimeout applies a timeout's default and checks its range.
func resolveTimeout(name string, configured caddy.Duration, fallback time.Duration) (time.Duration, error) {
	timeout := cmp.Or(time.Duration(configured), fallback)
	if timeout < minTimeout || timeout > maxTimeout {
		return 0, fmt.Errorf("%s is %s; write a duration from %s to %s", name, durations.Text(timeout), durations.Text(minTimeout), durations.Text(maxTimeout))
	}
	return timeout, nil
}

// auditLog returns the logger lock.audit. Its lines name the node by its advertised address, or by
// the hostname if it has none.
func auditLog(log *zap.Logger, advertise string) *zap.Logger {
	hostname, _ := os.Hostname()
	return log.Named("audit").With(zap.String("node", cmp.Or(advertise, hostname)))
}

// reportUnloggedAudit reports a trail whose lines no log takes. The line is an error, so that it passes the
// level that drops the trail.
func reportUnloggedAudit(trail, log *zap.Logger) {
	if !logline.IsTaken(trail, zap.InfoLevel) {
		log.Error("audit is on, but no log takes its lines; give lock.audit a log with the level INFO", zap.String("event", "audit-unlogged"))
	}
}
