package operator

import (
	"context"
	"fmt"
	"net/http"
	"net/url"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"golang.org/x/term"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/client/cmd/internal/prompt"
	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/lockcore/wire"
)

const forceHelp = `Ends the lock on KEY without its holder's consent. The next waiter gets the key, with
a new token. The server logs the requester.

The holder finds out only when it renews or releases the lock, and may keep writing
until then. Stop it first if you can. A resource that checks fencing tokens is safe.

On a terminal, the command shows the holder and asks for confirmation. In a script,
pass the --token that "caddylock show" prints, or --yes for any current holder.

If KEY has several holders, choose one with --token, or all of them with --all.

--holder releases all locks of one client. KEY is then an optional prefix, unless
--exact is set. Give the client's identity, ID or address, or its own name as
NAME@HOST, or as NAME@ for any host.

It must reach the active node.

` + cli.ExitHelp

const forceExample = `
  caddylock force-release deploy/prod
  caddylock force-release deploy/prod --token 1928545113132236801
  caddylock force-release shared/ --holder team-b
  caddylock force-release catalog --exact --holder nightly-sync@web3
  caddylock force-release catalog --all`

func newForceRelease(sys *cli.System, caddy *Caddy) *cobra.Command {
	f := &forceRelease{sys: sys}
	cmd := sys.Subcommand("force-release KEY [flags]", "Releases a lock without its holder's consent", forceHelp, forceExample, f.run)
	f.flags = cmd.Flags()
	cmd.Flags().StringVar(&f.token, "token", "", "release the lock only if it has this `token`")
	cmd.Flags().StringVar(&f.holder, "holder", "", "release all locks of the client `NAME`")
	cmd.Flags().BoolVar(&f.exact, "exact", false, "with --holder, KEY is one key and not a prefix")
	cmd.Flags().BoolVar(&f.all, "all", false, "release the locks of all holders of KEY")
	cmd.Flags().BoolVarP(&f.yes, "yes", "y", false, "do not ask for confirmation")
	f.admin = addAdminFlags(cmd, sys, caddy)
	cmd.ValidArgsFunction = f.admin.completeKey
	return cmd
}

type forceRelease struct {
	sys   *cli.System
	admin *adminClient
	flags *pflag.FlagSet
	token string
	// holder, if set, selects all locks of one client.
	holder          string
	all, exact, yes bool
}

func (f *forceRelease) run(ctx context.Context, args []string) error {
	err := f.release(ctx, args)
	if f.isTeam() && cli.Wraps[deniedError](err) {
		return fmt.Errorf("%w; a team ends its own locks with '%s release KEY'", err, f.sys.Name)
	}
	return err
}

func (f *forceRelease) isTeam() bool { return f.admin.pages != nil && f.admin.pages.token != "" }

func (f *forceRelease) release(ctx context.Context, args []string) error {
	switch {
	case f.all && (f.flags.Changed("holder") || f.flags.Changed("token")):
		return cli.UsageErrorf("--all cannot be combined with --token or --holder")
	case f.flags.Changed("holder"):
		return f.runForHolder(ctx, args)
	}
	key, err := f.admin.keyOrPool(ctx, args)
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
	if f.token != "" {
		return f.releaseOne(ctx, key, f.token)
	}
	lock, err := f.confirmHolders(ctx, key)
	switch {
	case err != nil:
		return err
	case lock.Holders > 1:
		return f.releaseThrough(ctx, key, wire.FormatToken(lock.Token))
	}
	return f.releaseOne(ctx, key, wire.FormatToken(lock.Token))
}

// releaseThrough releases the holders up to a token, and so none that came after the confirmation.
func (f *forceRelease) releaseThrough(ctx context.Context, key, token string) error {
	var released adminapi.Released
	doubt := fmt.Sprintf("the locks on %q may have been released; see '%s show' before you try again, because a holder with a token above %s is a new one", key, f.sys.Name, token)
	if err := f.admin.change(ctx, http.MethodDelete, keyPath, url.Values{"key": {key}, "through": {token}}, &released, doubt); err != nil {
		return err
	}
	return newScreen(f.sys).print(fmt.Sprintf("force-released %s on %s\n", cli.Count(released.Count, "lock", "locks"), cli.QuoteKey(key)))
}

func (f *forceRelease) releaseOne(ctx context.Context, key, token string) error {
	released, err := f.admin.forceRelease(ctx, key, token)
	if err != nil {
		return f.explainPool(ctx, key, err)
	}
	next := "no waiters"
	if released.Holders > 1 {
		next = cli.Count(released.Holders-1, "other holder keeps", "other holders keep") + " the key"
	} else if released.Waiters > 0 {
		next = cli.Count(released.Waiters, "waiter", "waiters") + ", and the first connected one gets the lock"
	} else if pools := f.admin.poolsOf(ctx, key); pools != nil {
		next = "it returns to the pool " + pools[0]
	} else if f.admin.poolsCut {
		next = "no waiters of its own"
	}
	return newScreen(f.sys).print(fmt.Sprintf("force-released %s, held by %s; %s\n", cli.QuoteKey(key), ownerText(&released.Holder), next))
}

// explainPool replaces the error for a key that is not held, if it is the name of a pool.
func (f *forceRelease) explainPool(ctx context.Context, key string, err error) error {
	if cli.ExitCode(err) != cli.ExitNotHeld {
		return err
	}
	pool := f.admin.poolNamed(ctx, key)
	if pool == nil {
		return err
	}

	screen := newScreen(f.sys)
	_ = screen.print(screen.describePool(pool)) // The refusal matters more than a failure to print.
	return cli.ExitErrorf(cli.ExitNotHeld, "%q is a pool, so nothing was changed; force-release one of its members, or see '%s remove-waiter'", key, screen.program)
}

// canConfirm reports whether --yes is set or there is a terminal to prompt on.
func (f *forceRelease) canConfirm() bool { return f.yes || term.IsTerminal(int(f.sys.Stdin.Fd())) }

// confirmHolders returns the key's current state, once the user has confirmed the release.
func (f *forceRelease) confirmHolders(ctx context.Context, key string) (*adminapi.Detail, error) {
	lock, err := f.admin.lock(ctx, key)
	if err == nil && lock.Hold == nil {
		err = cli.ExitErrorf(cli.ExitNotHeld, "%q is not held, and has %s; see '%s show'", key, cli.Count(lock.Waiters, "waiter", "waiters"), newScreen(f.sys).program)
	}
	if err != nil {
		return nil, f.explainPool(ctx, key, err)
	}
	preview, question := describe(&lock.Lock, lock.WaitersIncomplete), "Force-release this lock?"
	preview += f.admin.poolLines(ctx, key)
	if lock.Holders > 1 {
		preview += "\n" + newScreen(f.sys).holderTable(&lock.Lock, maxPreviewLocks)
		question = fmt.Sprintf("Force-release all %d locks?", lock.Holders)
	}
	switch {
	case lock.Holders > 1 && !f.all:
		_ = newScreen(f.sys).print(preview) // The refusal matters more than a failure to print.
		return nil, cli.ExitErrorf(cli.ExitRefused, "%q has %d holders, so nothing was changed; choose with --token, --exact --holder, or --all", key, lock.Holders)
	case f.yes:
		return lock, nil
	case f.isTeam() && !lock.MayForceRelease:
		return nil, cli.ExitErrorf(cli.ExitRefused, "%w %q", deniedError("this access token may not force-release"), key)
	}
	_, _ = f.sys.Stderr.WriteString(preview)
	return lock, prompt.Confirm(ctx, f.sys, question)
}
