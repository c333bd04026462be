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

func (f *acquireFlags) addMonitorFlag() {
	value := &cli.DurationValue{Value: &f.monitor, Minimum: time.Second, Zero: "to retire a job, use the command unmonitor"}
	f.set.Var(value, "monitor", "from now on, raise an alert if this job fails, or KEY is not granted for this long")
}

// declareJob runs after a grant. It only warns of a failure, because the job matters more than its alert. The keys
// of --and are not declared, because other jobs take them too.
func (r *request) declareJob(ctx context.Context, locks *client.Client) {
	if r.flags.monitor == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, jobs.Patience(r.flags.lease))
	defer cancel()

	err := private.Declare(locks, ctx, r.keys[0], wire.MonitorEvery(r.flags.monitor))
	if reason := refusalOfJob(err); reason != "" {
		r.connection.sys.PrintStderr("warning: --monitor has no effect, because " + reason)
	} else if err != nil && !errors.Is(err, context.Canceled) {
		r.connection.sys.PrintStderr(fmt.Sprintf("warning: no server has confirmed --monitor, so the job may not be monitored: %v", err))
	}
}

// refusalOfJob explains why a server has rejected a declaration. It returns "" for any other error.
func refusalOfJob(err error) string {
	if refused, ok := errors.AsType[*client.RefusedError](err); ok && refused.Op == wire.OpQuery {
		return jobs.Reason(refused.Code)
	}
	return ""
}

const unmonitorHelp = `Retires the job that --monitor has declared for KEY, which ends its alerts and metrics.
It needs the right to acquire KEY, and does not change the lock.

First remove the job or its --monitor on all machines, or its next run declares it again.

` + cli.ExitHelp

const unmonitorExample = `
  caddylock unmonitor billing/report --envfile client.env`

func newUnmonitor(sys *cli.System) *cobra.Command {
	var c *connection
	cmd := sys.Subcommand("unmonitor KEY [flags]", "Retires a job that --monitor has declared", unmonitorHelp, unmonitorExample,
		func(ctx context.Context, args []string) error {
			key, err := cli.OneKey(args)
			if err != nil {
				return err
			}
			return c.withClient(func(locks *client.Client) error {
				err := private.Declare(locks, ctx, key, wire.MonitorOff)
				if errors.Is(err, wire.CodeDenied) { // withClient adds the remedy.
					return fmt.Errorf("cannot retire %q without the right to acquire it: %w", key, err)
				}
				if reason := refusalOfJob(err); reason != "" {
					return cli.ExitErrorf(cli.ExitRefused, "cannot retire %q: %s", key, reason)
				}
				return err
			})
		})
	c = addConnectionFlags(cmd, sys)
	return cmd
}
