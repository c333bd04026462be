package caddymodule

import (
	"errors"
	"fmt"
	"time"

	"github.com/caddyserver/caddy/v2"
	"github.com/caddyserver/caddy/v2/caddyconfig/caddyfile"

	"github.com/caddylock/caddylock/caddymodule/internal/option"
	"github.com/caddylock/caddylock/lockcore/wire/input"
	"github.com/caddylock/caddylock/replication"
)

// MonitoredKey is the key of a scheduled job whose last grant the server reports.
type MonitoredKey struct {
	// The key. Placeholders are expanded.
	Key string `json:"key"`

	// The longest expected time between two grants. After that, the key is reported as overdue.
	// For a job that has never run, the time counts from when the monitoring began.
	//
	// Default: none. The alert CaddyLockJobDidNotRun then needs a number of seconds, such as `26 * 3600`,
	// in place of the term with `caddy_lock_grant_interval_seconds`.
	Interval caddy.Duration `json:"interval,omitempty"`
}

const monitorExample = "monitor nightly-sync 26h"

// readMonitor reads a key and its optional interval.
func readMonitor(d *caddyfile.Dispenser, a *App) error {
	args := d.RemainingArgs()
	if len(args) == 0 || len(args) > 2 {
		return errors.New("takes one key and an optional interval; write a line like '" + monitorExample + "' for each key")
	}
	monitored := MonitoredKey{Key: args[0]}
	if len(args) == 2 {
		interval, err := input.Duration(args[1])
		if err == nil && interval <= 0 {
			err = errors.New("it must be above 0")
		}
		if err != nil {
			return fmt.Errorf("cannot have the interval '%s': %w; write a line like '%s' for each key", args[1], err, monitorExample)
		}
		monitored.Interval = caddy.Duration(interval)
	}
	a.Monitor = append(a.Monitor, monitored)
	return option.NoBlock(d, monitorExample)
}

// resolveMonitor returns nil if no key is monitored.
func (a *App) resolveMonitor(repl *caddy.Replacer) (*replication.Monitor, error) {
	if len(a.Monitor) == 0 {
		return nil, nil
	}
	monitor := make(replication.Monitor)
	for _, m := range a.Monitor {
		key, err := expandKey(repl, m.Key)
		if err != nil {
			return nil, fmt.Errorf("monitor has %w", err)
		}
		if _, twice := monitor[key]; twice {
			return nil, fmt.Errorf("monitor names %q twice; write it once", key)
		}
		monitor[key] = time.Duration(m.Interval)
	}
	return &monitor, nil
}
