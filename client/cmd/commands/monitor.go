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
				err := private.Retire(locks, ctx, key)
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
