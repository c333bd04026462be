package command

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/caddylock/caddylock/caddymodule/api"
	"github.com/caddylock/caddylock/client/cmd/cli"
)

const showHelp = `Shows the holder of KEY and its waiters in queue order. If the key has neither, the
exit code is 79.

It uses one node's admin endpoint. A standby may lag by a few milliseconds.

` + adminExitHelp

const showExample = `
  caddy lock show deploy/prod
  caddy lock show --json deploy/prod`

func newShow(sys *cli.System) *cobra.Command {
	s := &show{sys: sys}
	cmd := sys.Subcommand("show KEY [flags]", "Shows a key's holder and waiters", showHelp, showExample, s.run)
	cmd.Flags().BoolVar(&s.json, "json", false, "print a JSON object")
	s.admin = addAdminFlags(cmd, sys)
	cmd.ValidArgsFunction = s.admin.completeKey
	return cmd
}

type show struct {
	sys   *cli.System
	admin *adminClient
	json  bool
}

func (s *show) run(ctx context.Context, args []string) error {
	key, err := cli.OneKey(args)
	if err != nil {
		return err
	}
	lock, err := s.admin.lock(ctx, key)
	if err != nil {
		return err
	}
	screen := newScreen(s.sys)
	if s.json {
		return screen.print(string(cli.JSONLine(lock)))
	}
	text := describe(&lock.Lock, lock.WaitersIncomplete)
	if lock.Role != "active" {
		text += "source    " + sourceText(&lock.Source) + "\n"
	}
	if len(lock.Queue) > 0 {
		text += "\n" + screen.table(waiterRows(lock.Queue)...)
	}
	if more := lock.Waiters - len(lock.Queue); more > 0 {
		text += fmt.Sprintf("and %d more\n", more)
	}
	return screen.print(text)
}

// describe formats a lock on a few lines. incomplete means that there may be more waiters.
func describe(l *api.Lock, incomplete bool) string {
	var text strings.Builder
	fmt.Fprintf(&text, "key       %s\n", cli.QuoteKey(l.Raw()))
	if l.Hold == nil {
		text.WriteString("held by   none (all waiters are disconnected)\n")
	} else {
		since := time.Now().Add(-time.Duration(l.HeldFor)).Format(time.DateTime)
		fmt.Fprintf(&text, "held by   %s\n", ownerText(&l.Holder))
		fmt.Fprintf(&text, "since     %s (%s)\n", since, formatDuration(l.HeldFor))
		fmt.Fprintf(&text, "lease     %s, of which %s is left\n", formatDuration(l.Lease), formatDuration(l.LeaseLeft))
		fmt.Fprintf(&text, "token     %d\n", l.Token)
	}
	if incomplete && l.Waiters == 0 {
		text.WriteString("waiters   only the active node knows\n")
	} else {
		fmt.Fprintf(&text, "waiters   %s%d\n", atLeast(incomplete), l.Waiters)
	}
	return text.String()
}

func waiterRows(queue []api.Waiter) [][]cell {
	rows := [][]cell{cells("TURN", "WAITER", "WAITED", "TIMES OUT IN", "LEASE")}
	for i, w := range queue {
		row := cells(strconv.Itoa(i+1), ownerText(&w.Owner), formatDuration(w.Waited), "never", formatDuration(w.Lease))
		if w.WaitLeft != nil {
			row[3].text = formatDuration(*w.WaitLeft)
		}
		if w.Away {
			row[0].text += " disconnected"
			row[0].colour = yellow
		}
		rows = append(rows, row)
	}
	return rows
}
