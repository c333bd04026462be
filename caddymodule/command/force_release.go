package command

import (
	"bufio"
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"golang.org/x/term"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/lockcore/wire"
)

const forceHelp = `Ends the lock on KEY without its holder's consent. The next waiter gets the key, with
a new token. The server logs the requester.

The holder finds out only when it renews or releases the lock, and may keep writing
until then. Stop it first if you can. A resource that checks fencing tokens is safe.

On a terminal, the command shows the holder and asks for confirmation. In a script,
pass the --token that "caddy lock show" prints, or --yes for any current holder.

--holder releases all locks of one client, and KEY is then an optional prefix. Give
the client's identity, ID or address, as "caddy lock show" prints them.

It uses the admin endpoint of the active node.

` + adminExitHelp

const forceExample = `
  caddy lock force-release deploy/prod
  caddy lock force-release deploy/prod --token 1928545113132236801
  caddy lock force-release shared/ --holder team-b`

func newForceRelease(sys *cli.System) *cobra.Command {
	f := &forceRelease{sys: sys}
	cmd := sys.Subcommand("force-release KEY [flags]", "Releases a lock without its holder's consent", forceHelp, forceExample, f.run)
	f.flags = cmd.Flags()
	cmd.Flags().StringVar(&f.token, "token", "", "release the lock only if it has this `token`")
	cmd.Flags().StringVar(&f.holder, "holder", "", "release all locks of the client `NAME`")
	cmd.Flags().BoolVarP(&f.yes, "yes", "y", false, "do not ask for confirmation")
	f.admin = addAdminFlags(cmd, sys)
	cmd.ValidArgsFunction = f.admin.completeKey
	return cmd
}

type forceRelease struct {
	sys   *cli.System
	admin *adminClient
	flags *pflag.FlagSet
	token string
	// holder, if set, selects all locks of one client.
	holder string
	yes    bool
}

func (f *forceRelease) run(ctx context.Context, args []string) error {
	if f.flags.Changed("holder") {
		return f.runForHolder(ctx, args)
	}
	key, err := cli.OneKey(args)
	if err != nil {
		return err
	}
	if f.flags.Changed("token") { // Reject an empty token, which is probably an unset variable.
		if _, err := cli.ParseToken(f.token); err != nil {
			return err
		}
	} else if !f.canConfirm() {
		return cli.UsageErrorf("cannot ask for confirmation without a terminal; pass the holder's --token, or --yes")
	}
	if f.token == "" {
		if f.token, err = f.confirmHolder(ctx, key); err != nil {
			return err
		}
	}
	released, err := f.admin.forceRelease(ctx, key, f.token)
	if err != nil {
		return err
	}
	next := "no waiters"
	if released.Waiters > 0 {
		next = cli.Count(released.Waiters, "waiter", "waiters") + ", and the first connected one gets the lock"
	}
	return newScreen(f.sys).print(fmt.Sprintf("force-released %s, held by %s; %s\n", cli.QuoteKey(key), ownerText(&released.Holder), next))
}

// canConfirm reports whether --yes is set or there is a terminal to prompt on.
func (f *forceRelease) canConfirm() bool { return f.yes || term.IsTerminal(int(f.sys.Stdin.Fd())) }

// confirmHolder returns the current holder's token, once the user has confirmed the release.
func (f *forceRelease) confirmHolder(ctx context.Context, key string) (token string, err error) {
	lock, err := f.admin.lock(ctx, key)
	if err != nil {
		return "", err
	}
	if lock.Hold == nil {
		return "", cli.ExitErrorf(cli.ExitNotHeld, "%q is not held; all its waiters are disconnected", key)
	}
	if !f.yes {
		_, _ = f.sys.Stderr.WriteString(describe(&lock.Lock, lock.WaitersIncomplete))
		if err := confirm(f.sys, ctx, "Force-release this lock?"); err != nil {
			return "", err
		}
	}
	return wire.FormatToken(lock.Token), nil
}

// confirm fails unless the answer is yes.
func confirm(sys *cli.System, ctx context.Context, question string) error {
	_, _ = fmt.Fprintf(sys.Stderr, "%s [y/N] ", question)
	answer := make(chan string, 1)
	go func() { // Abandoned if ctx ends, because the process then exits.
		line, _ := bufio.NewReader(sys.Stdin).ReadString('\n')
		answer <- line
	}()
	select {
	case line := <-answer:
		if word := strings.ToLower(strings.TrimSpace(line)); word == "y" || word == "yes" {
			return nil
		}
		return cli.ExitErrorf(cli.ExitRefused, "nothing was changed")
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
