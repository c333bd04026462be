package operator

import (
	"context"
	"fmt"
	"math"
	"net/url"
	"slices"
	"strings"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/client/cmd/internal/prompt"
	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// runForHolder force-releases all of one client's locks, optionally under a prefix.
func (f *forceRelease) runForHolder(ctx context.Context, args []string) error {
	prefix, err := cli.OptionalPrefix(args)
	if f.exact {
		prefix, err = cli.OneKey(args)
	}
	switch {
	case f.holder == "": // Probably an unset variable in a script.
		return cli.UsageErrorf("--holder is empty; pass the client's identity, name, ID or address")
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
	total := cli.Count(len(locks), "lock", "locks")
	if !f.yes {
		_, _ = f.sys.Stderr.WriteString(newScreen(f.sys).lockTable(locks[:min(len(locks), maxPreviewLocks)]))
		if err := prompt.Confirm(ctx, f.sys, fmt.Sprintf("Force-release %s held by %s?", total, printable(f.holder))); err != nil {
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

// locksOf returns an entry for each lock that --holder selects. It fails if there is none.
func (f *forceRelease) locksOf(ctx context.Context, prefix string) (locks []adminapi.Lock, err error) {
	l := &list{admin: f.admin, holder: f.holder, limit: math.MaxInt}
	_, err = l.pages(ctx, url.Values{"prefix": {prefix}, "held": {"true"}}, func(_ adminapi.Source, keys []adminapi.Lock) error {
		for _, key := range keys {
			if f.exact && key.Raw() != prefix {
				continue
			}
			for _, hold := range holdsOf(&key) {
				locks = append(locks, adminapi.Lock{Key: key.Key, Hold: &hold, Waiters: key.Waiters, LongestWait: key.LongestWait})
			}
		}
		return nil
	})
	switch {
	case err != nil:
		return nil, err
	case len(locks) > 0:
		return withoutNamesakes(locks, f.holder)
	case f.exact:
		return nil, cli.ExitErrorf(cli.ExitNotHeld, "%s does not hold %q", printable(f.holder), prefix)
	}
	return nil, cli.ExitErrorf(cli.ExitNotHeld, "%s holds no key that begins with %q", printable(f.holder), prefix)
}

// withoutNamesakes drops the locks that match only by a client's own name, unless holder clearly
// means that name. Any program can be called like an identity.
func withoutNamesakes(locks []adminapi.Lock, holder string) ([]adminapi.Lock, error) {
	owned := slices.DeleteFunc(slices.Clone(locks), func(l adminapi.Lock) bool { return !l.Holder.Is(holder) })
	switch {
	case len(owned) > 0:
		return owned, nil
	case strings.Contains(holder, "@"):
		return locks, nil
	}
	return nil, cli.ExitErrorf(cli.ExitNotHeld, "no holder has the identity %[1]s; for the clients that chose this name, pass --holder %[1]s@", printable(holder))
}

// alreadyEnded reports whether a force-release failed because the lock had already ended.
func (f *forceRelease) alreadyEnded(ctx context.Context, failure error, lock *adminapi.Lock) bool {
	if cli.ExitCode(failure) != cli.ExitRefused {
		return cli.ExitCode(failure) == cli.ExitNotHeld
	}
	current, err := f.admin.lock(ctx, lock.Raw())
	if err == nil && current.HoldList != nil && current.MoreHolds {
		current = new(adminapi.Detail)
		err = f.admin.get(ctx, keyPath, url.Values{"key": {lock.Raw()}, "after": {wire.FormatToken(lock.Token - 1)}, "limit": {"1"}}, current)
	}
	if err != nil {
		return cli.ExitCode(err) == cli.ExitNotHeld
	}
	return !slices.ContainsFunc(holdsOf(&current.Lock), func(h adminapi.Hold) bool { return h.Token == lock.Token })
}
