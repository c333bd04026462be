package operator

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/internal/adminapi"
)

const (
	// refresh is the polling interval of --watch.
	refresh = time.Second
	// contendedLimit is the number of keys in the status.
	contendedLimit = "5"
)

const statusHelp = `Shows the problems of the cluster and what to do about them, the numbers of locks and
waiters, and the keys with the longest waits.

It asks one node, and shows the peers as that node sees them. Only
the active node knows the lag of every standby.

The exit code is 0 whenever the node responds, even if it reports a problem. With
--check, it is 69 if no locks are granted, as without a majority, and 1 if the cluster
grants them but has a critical problem or a warning. A job's problems do not count.

--check-jobs lists the monitored jobs that you may see instead, and exits with 1 if one
of them is failing or overdue. Standard error then has a line about each. The state
"not known" means that the node may have missed a failure, and causes no exit code.

With keys, it checks only those jobs, and also exits with 1 if one is not monitored.
It tries for 10 seconds before it exits with 69, so that a restart raises no alarm.

` + cli.ExitHelp

const statusExample = `
  caddylock status
  caddylock status --watch
  caddylock status --check >/dev/null
  caddylock status --check-jobs billing/report billing/backup >/dev/null
  caddylock status --json --address 10.0.0.1:2019`

func newStatus(sys *cli.System, caddy *Caddy) *cobra.Command {
	s := &status{sys: sys}
	cmd := sys.Subcommand("status [--check-jobs [KEY...]] [flags]", "Shows the cluster's health and the most contended keys", statusHelp, statusExample, s.run)
	cmd.Flags().BoolVar(&s.json, "json", false, "print a JSON object, without the keys")
	cmd.Flags().BoolVarP(&s.watch, "watch", "w", false, "refresh every second, until Ctrl+C")
	cmd.Flags().BoolVar(&s.check, "check", false, "exit with 69 if no locks are granted, and with 1 if the cluster has another fault")
	cmd.Flags().BoolVar(&s.checkJobs, "check-jobs", false, "list the monitored jobs, and exit with 1 if one is failing or overdue")
	s.admin = addAdminFlags(cmd, sys, caddy)
	s.flags = cmd.Flags()
	return cmd
}

type status struct {
	sys                *cli.System
	admin              *adminClient
	flags              *pflag.FlagSet
	json, watch, check bool
	checkJobs          bool
}

func (s *status) run(ctx context.Context, args []string) error {
	if len(args) > 0 && !s.checkJobs {
		return cli.UsageErrorf("unexpected argument %q; select the node with --address", args[0])
	}
	if s.check && s.watch {
		return cli.UsageErrorf("--check gives one answer, so it cannot be combined with --watch")
	}
	if s.checkJobs {
		return s.listJobs(ctx, args)
	}

	screen := newScreen(s.sys)
	state, text, err := s.render(ctx, screen)
	if err != nil {
		return err
	}
	if s.check {
		return cmp.Or(screen.print(text), checkHealth(state))
	}
	if !s.watch {
		return screen.print(text)
	}
	screen.scrollUp()
	for err = screen.repaint(text); err == nil && sleep(ctx, refresh); {
		screen = newScreen(s.sys) // The terminal may have been resized.
		err = s.redraw(ctx, screen)
	}
	return err
}

// redraw refreshes the screen. It shows a failed request and carries on, because Caddy may be
// restarting.
func (s *status) redraw(ctx context.Context, screen *screen) error {
	_, text, err := s.render(ctx, screen)
	switch {
	case err == nil:
		return screen.repaint(text)
	case ctx.Err() != nil:
		return nil
	case screen.width > 0:
		return screen.repaint(screen.wrap(printable(err.Error()) + "\n"))
	}
	s.sys.PrintStderr(err.Error())
	return nil
}

// fetch returns the node's status, with the problems of its whole cluster.
func (s *status) fetch(ctx context.Context) (adminapi.Status, error) {
	var state adminapi.Status
	if err := s.admin.get(ctx, "/lock/status", nil, &state); err != nil {
		return state, err
	}
	if len(state.Peers) == 0 {
		return state, nil
	}

	var whole adminapi.Status
	err := s.admin.get(ctx, "/lock/status", url.Values{"cluster": {"true"}}, &whole)
	return whole, err
}

func (s *status) render(ctx context.Context, screen *screen) (*adminapi.Status, string, error) {
	state, err := s.fetch(ctx)
	if err != nil {
		return nil, "", err
	}
	if s.json {
		return &state, string(cli.JSONLine(state)), nil
	}
	var contended adminapi.Contended
	if err := s.admin.get(ctx, "/lock/contended", url.Values{"limit": {contendedLimit}}, &contended); err != nil {
		return nil, "", err
	}

	text := screen.problems(state.Problems) + screen.wrap(overview(&state)+semaphoreLines(contended.Longest))
	if len(state.Peers) > 0 {
		text += "\n" + screen.table(peerRows(&state)...)
	}
	if len(contended.Longest) > 0 {
		text += "\n" + screen.lockTable(contended.Longest)
	}
	return &state, text, nil
}

func overview(s *adminapi.Status) string {
	var text strings.Builder
	text.WriteString(sourceText(&s.Source))
	fmt.Fprintf(&text, "\ngeneration %d, up for %s", s.Generation, formatDuration(s.Uptime))
	if s.Version != "" {
		text.WriteString(", version " + printable(s.Version))
	}
	text.WriteString(modesText(s))
	fmt.Fprintf(&text, "\n%s held, ", cli.Count(s.Held, "key is", "keys are"))
	if s.Holders > s.Held {
		fmt.Fprintf(&text, "%d holders, ", s.Holders)
	}
	if s.WaitingIsLeast && s.Waiting == 0 {
		text.WriteString("waiters known only to the active node")
	} else {
		text.WriteString(atLeast(s.WaitingIsLeast) + cli.Count(s.Waiting, "waiter", "waiters"))
	}
	if s.LongestWait > 0 {
		text.WriteString(" (longest wait " + formatDuration(s.LongestWait) + ")")
	}
	fmt.Fprintf(&text, ", %s\n", cli.Count(s.Connections, "connection", "connections"))
	text.WriteString(keyCapacity(s))
	text.WriteString(nextExpiries(s.Expiries))
	return text.String()
}

// semaphoreLines says how full the semaphores among locks are. The table of keys cannot, because
// scripts read its fields.
func semaphoreLines(locks []adminapi.Lock) string {
	var text strings.Builder
	for i := range locks {
		if use := placesInUse(&locks[i]); use != "" {
			fmt.Fprintf(&text, "semaphore %s: %s in use\n", cli.QuoteKey(locks[i].Raw()), use)
		}
	}
	return text.String()
}

// keyCapacity describes the key limit and its source.
func keyCapacity(s *adminapi.Status) string {
	switch l := &s.Limits; l.KeysLimitedBy {
	case adminapi.BoundMaxKeys:
		return fmt.Sprintf("capacity: %d keys (%s)\n", l.Keys, l.KeysLimitedBy)
	case adminapi.BoundStandbyMemory:
		return fmt.Sprintf("capacity: about %d keys, limited by a standby's memory; see that node's status\n", l.Keys)
	default:
		return fmt.Sprintf("capacity: about %d keys (%s); %d of %d MB used, based on %s\n",
			l.Keys, printable(l.KeysLimitedBy), s.Memory/1e6, l.Memory/1e6, memorySource(l.MemoryFrom))
	}
}

func memorySource(from string) string {
	switch from {
	case "cgroup":
		return "the cgroup's limit"
	case "machine":
		return "the machine's memory"
	}
	return printable(from)
}
