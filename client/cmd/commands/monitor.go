package commands

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/internal/jobs"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// intervalValue parses the longest time between two runs of a job.
func intervalValue(interval *time.Duration) *cli.DurationValue {
	return &cli.DurationValue{Value: interval, Minimum: time.Second, Zero: "to retire a job, use the command unmonitor"}
}

func (f *acquireFlags) addMonitorFlag() {
	f.set.Var(intervalValue(&f.monitor), "monitor", "from now on, raise an alert if this job fails, or does not start for this long")
}

// NotDeclared implements [settings.Warner].
func (c *connection) NotDeclared(err error) {
	if reason := refusalOfJob(err); reason != "" {
		c.sys.PrintStderr("warning: --monitor has no effect, because " + reason)
	} else {
		c.sys.PrintStderr(fmt.Sprintf("warning: no server has confirmed --monitor, so the job may not be monitored: %v", err))
	}
}

// refusalOfJob explains why a server has rejected a declaration. It returns "" for any other error.
func refusalOfJob(err error) string {
	if refused, ok := errors.AsType[*client.RefusedError](err); ok && refused.Op == wire.OpQuery {
		return jobs.Reason(refused.Code)
	}
	return ""
}

// explainJobError explains why the command could not monitor or retire a job. It returns nil for nil.
func (c *connection) explainJobError(verb, key string, err error) error {
	denied := errors.Is(err, wire.CodeDenied)
	isOperator := c.sys.Getenv("LOCK_STATUS_USER") != ""
	reason := refusalOfJob(err)
	switch {
	case denied && isOperator:
		return fmt.Errorf("cannot %s %q: %w; an operator's login gives no right to acquire a key, so pass --envfile with the client.env of the job's team", verb, key, err)
	case denied: // withClient adds the remedy.
		return fmt.Errorf("cannot %s %q without the right to acquire it: %w", verb, key, err)
	case reason != "":
		return cli.ExitErrorf(cli.ExitRefused, "cannot %s %q: %s", verb, key, reason)
	}
	return err
}

const monitorHelp = `Declares the job of KEY before its first run. The job is overdue if it does not run
for INTERVAL, so a cron line that never works raises an alert too.

It needs the right to acquire KEY, and does not change the lock. Only a holder of KEY
counts as a run, so repeating it postpones no alert. A later --monitor replaces the
interval.

Do not monitor the key of a leader or a shard. A long term is overdue, and a crash
leaves the key failing under a healthy successor.

` + cli.ExitHelp

const monitorExample = `
  caddylock monitor billing/report 26h --envfile client.env`

func newMonitor(sys *cli.System) *cobra.Command {
	var c *connection
	cmd := sys.Subcommand("monitor KEY INTERVAL [flags]", "Declares a job before its first run", monitorHelp, monitorExample,
		func(ctx context.Context, args []string) error {
			key, interval, err := keyAndInterval(args)
			if err != nil {
				return err
			}
			return c.withClient(func(locks *client.Client) error {
				err := private.Declare(locks, ctx, key, wire.MonitorEvery(interval))
				return c.explainJobError("monitor", key, err)
			})
		})
	c = addConnectionFlags(cmd, sys)
	return cmd
}

func keyAndInterval(args []string) (key string, interval time.Duration, err error) {
	if len(args) != 2 {
		return "", 0, cli.UsageErrorf("expected a job's key and the longest time between its runs, such as 26h; to watch locks, use the command events")
	}
	err = intervalValue(&interval).Set(args[1])
	if err != nil {
		return "", 0, cli.UsageErrorf("invalid interval %q: %w", args[1], err)
	}
	if interval > wire.MaxWait {
		return "", 0, cli.UsageErrorf("invalid interval %q: it must be at most 2^31 seconds", args[1])
	}
	key, err = cli.ParseKey(args[0])
	return key, interval, err
}

const unmonitorHelp = `Retires the declared job of KEY, which ends its alerts and metrics.
It does not change the lock. It needs the right to acquire KEY, unless your team has
declared the job.

First remove the job or its --monitor on all machines, or its next run declares it again.

` + cli.ExitHelp

const unmonitorExample = `
  caddylock unmonitor billing/report --envfile client.env`

func newUnmonitor(sys *cli.System) *cobra.Command {
	var c *connection
	cmd := sys.Subcommand("unmonitor KEY [flags]", "Retires a declared job", unmonitorHelp, unmonitorExample,
		func(ctx context.Context, args []string) error {
			key, err := cli.OneKey(args)
			if err != nil {
				return err
			}
			return c.withClient(func(locks *client.Client) error {
				err := private.Retire(locks, ctx, key)
				return c.explainJobError("retire", key, err)
			})
		})
	c = addConnectionFlags(cmd, sys)
	return cmd
}
