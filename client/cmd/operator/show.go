package operator

import (
	"context"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/internal/adminapi"
)

const showHelp = `Shows the holders of KEY and its waiters in queue order, up to 1000 of each, and what
blocks them. KEY may be the name of a pool. If it is not in use, the exit code is 79.

A name in quotes is the client's own choice, and is not verified.

It asks one node. A standby asks the active node.

` + cli.ExitHelp

const showExample = `
  caddylock show deploy/prod
  caddylock show --json deploy/prod`

func newShow(sys *cli.System, caddy *Caddy) *cobra.Command {
	s := &show{sys: sys}
	cmd := sys.Subcommand("show KEY [flags]", "Shows a key's holder and waiters", showHelp, showExample, s.run)
	cmd.Flags().BoolVar(&s.json, "json", false, "print a JSON object")
	cmd.Flags().BoolVar(&s.all, "all", false, "list every holder, as --json does")
	s.admin = addAdminFlags(cmd, sys, caddy)
	cmd.ValidArgsFunction = s.admin.completeKey
	return cmd
}

type show struct {
	sys       *cli.System
	admin     *adminClient
	json, all bool
}

func (s *show) run(ctx context.Context, args []string) error {
	key, err := s.admin.keyOrPool(ctx, args)
	if err != nil {
		return err
	}

	screen := newScreen(s.sys)
	lock, err := s.admin.lock(ctx, key)
	if !s.json && (err == nil && lock.Hold == nil || cli.ExitCode(err) == cli.ExitNotHeld) {
		if pool := s.admin.poolNamed(ctx, key); pool != nil {
			if err == nil { // The key lists more of the queue.
				pool.Queue, pool.Waiters = lock.Queue, lock.Waiters
			}
			return screen.print(screen.describePool(pool))
		}
		if err != nil && s.admin.poolsCut && poolNameEnd.MatchString(key) { // Its members may all be held.
			return s.admin.unlistedPool(key)
		}
	}

	if err == nil && (s.all || s.json) {
		err = s.admin.fetchRemainingHolds(ctx, &lock.Lock)
	}
	if err != nil {
		return err
	}
	if s.json {
		return screen.print(string(cli.JSONLine(lock)))
	}
	text := describe(&lock.Lock, lock.WaitersIncomplete) + s.admin.poolLines(ctx, key)
	if lock.Role != "active" {
		text += "source    " + sourceText(&lock.Source) + "\n"
	}
	if lock.Holders > 1 {
		text += "\n" + screen.holderTable(&lock.Lock, math.MaxInt)
	}
	if len(lock.Queue) > 0 {
		text += "\n" + screen.queueTable(lock.Queue, lock.Waiters, lock.Hold != nil && isShared(lock.Sharing))
	}
	return screen.print(text)
}

// describe formats a lock on a few lines. incomplete means that there may be more waiters.
func describe(l *adminapi.Lock, incomplete bool) string {
	var text strings.Builder
	fmt.Fprintf(&text, "key       %s\n", cli.QuoteKey(l.Raw()))
	switch {
	case l.Hold == nil:
		text.WriteString("held by   none\n")
	case l.Holders > 1:
		fmt.Fprintf(&text, "holders   %d\n", l.Holders)
	default:
		since := time.Now().Add(-time.Duration(l.HeldFor)).Format(time.DateTime)
		fmt.Fprintf(&text, "held by   %s\n", ownerText(&l.Holder))
		if l.Holder.Note != "" {
			fmt.Fprintf(&text, "note      %s\n", adminapi.NoteText(l.Holder.Note))
		}
		if isShared(l.Sharing) {
			fmt.Fprintf(&text, "kind      %s\n", kindText(l.Sharing))
		}
		fmt.Fprintf(&text, "since     %s (%s)\n", since, formatDuration(l.HeldFor))
		fmt.Fprintf(&text, "lease     %s, of which %s is left\n", formatDuration(l.Lease), formatDuration(l.LeaseLeft))
		if l.Finished {
			text.WriteString("state     done; the lock only waits out its at-least time\n")
		}
		if l.Disconnected != nil {
			fmt.Fprintf(&text, "client    %s\n", absenceText(l.Hold))
		}
		fmt.Fprintf(&text, "token     %d\n", l.Token)
	}
	if use := placesInUse(l); use != "" {
		fmt.Fprintf(&text, "in use    %s\n", use)
	}
	if incomplete && l.Waiters == 0 {
		text.WriteString("waiters   only the active node knows\n")
	} else {
		fmt.Fprintf(&text, "waiters   %s%d\n", atLeast(incomplete), l.Waiters)
	}
	return text.String()
}
