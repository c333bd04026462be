package caddymodule

import (
	"cmp"
	"fmt"
	"time"

	"github.com/caddyserver/caddy/v2"
	"go.uber.org/zap"

	"github.com/caddylock/caddylock/caddymodule/internal/limits"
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
	o := replication.DefaultOptions()
	o.MaxConnections = min(o.MaxConnections, maxClients)
	override(&o.MaxLease, time.Duration(a.MaxLease))
	override(&o.MaxKeys, a.MaxKeys)
	override(&o.MaxWaitersPerKey, a.MaxWaitersPerKey)
	override(&o.MaxWaiters, a.MaxWaiters)
	override(&o.MaxConnections, a.MaxConnections)
	o.FixedMaxKeys, o.FixedMaxConnections = a.MaxKeys != 0, a.MaxConnections != 0
	override(&o.MaxKeyBytes, a.MaxKeyBytes)
	override(&o.MaxOutbox, a.MaxOutbox)
	override(&o.ReconnectGrace, time.Duration(a.ReconnectGrace))
	override(&o.ClientTimeout, time.Duration(a.ClientTimeout))
	override(&o.MaxConnectionAge, time.Duration(a.MaxConnectionAge))
	override(&o.Heartbeat, time.Duration(a.Heartbeat))
	override(&o.FailureTimeout, time.Duration(a.FailureTimeout))
	override(&o.FailbackDelay, time.Duration(a.FailbackDelay))
	var err error
	if o.Sync, err = isSync(a.Replication); err != nil {
		return settings{}, err
	}
	if err := o.Validate(); err != nil {
		return settings{}, err
	}
	if o.Access, err = a.Access.rules(caddy.NewReplacer()); err != nil {
		return settings{}, err
	}
	warnOfIneffectiveRules(o.Access, time.Now(), log)
	a.Access.warnOfUnusualKeys(log)
	if err := a.Access.checkQuotas(a.configuredLimits(o)); err != nil {
		return settings{}, err
	}
	if o.MaxConnections > maxClients {
		log.Warn("lowered max_connections to fit the open file limit; raise that limit (ulimit -n, LimitNOFILE)",
			zap.String("event", "max-connections-lowered"), zap.Int("max_connections", o.MaxConnections), zap.Int("lowered_to", maxClients))
		o.MaxConnections = maxClients
	}
	timeout, err := resolveTimeout("shutdown_timeout", a.ShutdownTimeout, defaultShutdownTimeout)
	return settings{options: o, shutdownTimeout: timeout}, err
}

// resolveTimeout applies a timeout's default and checks its range.
func resolveTimeout(name string, configured caddy.Duration, fallback time.Duration) (time.Duration, error) {
	timeout := cmp.Or(time.Duration(configured), fallback)
	if timeout < minTimeout || timeout > maxTimeout {
		return 0, fmt.Errorf("%s is %s; write a duration from %s to %s", name, timeout, minTimeout, maxTimeout)
	}
	return timeout, nil
}

// override sets *value to configured, unless configured is the zero value.
func override[T comparable](value *T, configured T) {
	var unset T
	if configured != unset {
		*value = configured
	}
}
