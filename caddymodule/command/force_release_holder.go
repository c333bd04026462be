package command

import (
	"context"
	"fmt"
	"math"
	"net"
	"net/url"
	"slices"

	"github.com/caddylock/caddylock/caddymodule/api"
	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// isOwner reports whether name is the client's identity, its ID, or its address with or without the
// port.
func isOwner(o *api.Owner, name string) bool {
	host, _, _ := net.SplitHostPort(o.Address)
	return name != "" && slices.Contains([]string{o.Identity, o.Client, o.Address, host}, name)
}

// runForHolder force-releases all of one client's locks, optionally under a prefix.
func (f *forceRelease) runForHolder(ctx context.Context, args []string) error {
	prefix, err := cli.OptionalPrefix(args)
	switch {
	case f.holder == "": // Probably an unset variable in a script.
		return cli.UsageErrorf("--holder is empty; pass the client's identity, ID or address")
	case f.flags.Changed("token"):
		return cli.UsageErrorf("--token and --holder cannot be combined")
	case err != nil:
		return err
	case !f.canConfirm():
		return cli.UsageErrorf("cannot ask for confirmation without a terminal; pass --yes to release all locks of %s", printable(f.holder))
	}
	locks, err := f.locksOf(ctx, prefix)
	if err != nil {
		return err
	}
	if len(locks) == 0 {
		return cli.ExitErrorf(cli.ExitNotHeld, "%s holds no key that begins with %q", printable(f.holder), prefix)
	}
	total := cli.Count(len(locks), "lock", "locks")
	if !f.yes {
		_, _ = f.sys.Stderr.WriteString(newScreen(f.sys).table(lockRows(locks[:min(len(locks), maxPreviewLocks)])...))
		if err := confirm(f.sys, ctx, fmt.Sprintf("Force-release %s held by %s?", total, printable(f.holder))); err != nil {
			return err
		}
	}
	released := 0
	for i := range locks {
		_, err := f.admin.forceRelease(ctx, locks[i].Raw(), wire.FormatToken(locks[i].Token))
		switch {
		case err == nil:
			released++
		case !f.alreadyEnded(ctx, err, &locks[i]):
			return fmt.Errorf("force-released only %d of %s: %w", released, total, err)
		}
	}
	return newScreen(f.sys).print(fmt.Sprintf("force-released %s held by %s\n", cli.Count(released, "lock", "locks"), printable(f.holder)))
}

// maxPreviewLocks limits the locks shown before the confirmation prompt.
const maxPreviewLocks = 10

func (f *forceRelease) locksOf(ctx context.Context, prefix string) (locks []api.Lock, err error) {
	l := &list{admin: f.admin, holder: f.holder, limit: math.MaxInt}
	_, err = l.pages(ctx, url.Values{"prefix": {prefix}, "held": {"true"}}, func(_ api.Source, keys []api.Lock) error {
		locks = append(locks, keys...)
		return nil
	})
	return locks, err
}

// alreadyEnded reports whether a force-release failed because the lock had already ended.
func (f *forceRelease) alreadyEnded(ctx context.Context, failure error, lock *api.Lock) bool {
	if cli.ExitCode(failure) != cli.ExitRefused {
		return cli.ExitCode(failure) == cli.ExitNotHeld
	}
	current, err := f.admin.lock(ctx, lock.Raw())
	return cli.ExitCode(err) == cli.ExitNotHeld || err == nil && (current.Hold == nil || current.Token != lock.Token)
}
