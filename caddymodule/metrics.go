package caddymodule

import (
	"errors"
	"fmt"

	"github.com/caddyserver/caddy/v2"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/caddylock/caddylock/caddymodule/internal/metrics"
)

// registerMetrics adds the collector to the configuration's registry, unless it is already there.
// Both Admin and App call it, because Caddy replaces the admin endpoint before it provisions the
// apps, and keeps the new endpoint even if they fail.
func registerMetrics(ctx caddy.Context) error {
	err := ctx.GetMetricsRegistry().Register(metrics.Collector{Node: currentNode})
	if _, already := errors.AsType[prometheus.AlreadyRegisteredError](err); err != nil && !already {
		return fmt.Errorf("registering the metrics: %w", err)
	}
	return nil
}
