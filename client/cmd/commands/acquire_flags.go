package commands

import (
	"errors"
	"math"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/client/internal/settings"
	"github.com/caddylock/caddylock/internal/campaign"
	"github.com/caddylock/caddylock/internal/notetext"
	"github.com/caddylock/caddylock/lockcore/wire"
)

const (
	// minLease is the shortest lease that the protocol can express.
	minLease    = time.Millisecond
	maxExitCode = 255
)

// acquireFlags holds the flags that "run" and "acquire" share.
type acquireFlags struct {
	set                 *pflag.FlagSet
	lease, wait         time.Duration
	try, shared, quiet  bool
	limit, conflictCode int
	and                 []string
	name                string
	note                string
	// monitor is 0 without the flag.
	monitor time.Duration
	// maxQueue counts only if the flag is set.
	maxQueue int
	// candidate is a flag of "run" alone.
	candidate bool

	// or, anyOf and take describe a pool.
	or    []string
	anyOf bool
	take  int
}

// addAcquireFlags declares the flags. defaultName describes the default of --name in the help.
func addAcquireFlags(cmd *cobra.Command, defaultName string) *acquireFlags {
	f := &acquireFlags{set: cmd.Flags(), lease: client.DefaultLease}
	addLeaseFlag(cmd, &f.lease)
	zero := "0 is ambiguous: omit --wait to wait forever, or use --try not to wait"
	f.set.Var(&cli.DurationValue{Value: &f.wait, Minimum: time.Millisecond, Zero: zero}, "wait", "how long to wait for the lock (default forever); this time also covers a server that starts late")
	f.set.BoolVar(&f.try, "try", false, "do not wait for the lock")
	f.set.IntVar(&f.maxQueue, "max-queue", 0, "do not wait if `N` others wait already (default no limit)")
	f.set.BoolVar(&f.shared, "shared", false, "share the key with other readers")
	f.set.IntVar(&f.limit, "limit", 1, "share the key among at most `N` holders")
	f.set.StringArrayVar(&f.and, "and", nil, "also acquire this `KEY`, all or none; may be repeated. --limit and --shared apply to every key")
	f.addPoolFlags()
	f.set.StringVar(&f.note, "note", "", "`text` that tells others why you hold the lock; it is shortened to its first line and 512 bytes")
	f.addMonitorFlag()
	f.set.StringVar(&f.name, "name", "", "the holder's `name` for other clients and operators (or LOCK_NAME; default "+defaultName+")")
	f.set.BoolVarP(&f.quiet, "quiet", "q", false, "do not report a wait, or that the key is held; other errors are still printed")
	f.set.IntVar(&f.conflictCode, "conflict-exit-code", cli.ExitTimeout, "the exit `code` if --try, --wait or --max-queue does not get the lock")
	return f
}

func addLeaseFlag(cmd *cobra.Command, lease *time.Duration) {
	cmd.Flags().Var(&cli.DurationValue{Value: lease, Minimum: minLease}, "lease", "how long the lock lasts without renewal; limited by the server's max_lease")
}

func (f *acquireFlags) check() error {
	switch {
	case f.try && f.wait != 0:
		return cli.UsageErrorf("--try and --wait contradict each other: --try does not wait")
	case f.candidate && (f.try || f.wait != 0):
		return cli.UsageErrorf("--candidate contradicts --try and --wait: a candidate waits until it leads")
	case f.try && f.limitsQueue():
		return cli.UsageErrorf("--try and --max-queue contradict each other: --try does not wait")
	case f.maxQueue < 0 || f.maxQueue > math.MaxInt32:
		return cli.UsageErrorf("--max-queue is %d: expected a number from 0 to %d", f.maxQueue, math.MaxInt32)
	case f.shared && f.set.Changed("limit"):
		return cli.UsageErrorf("--shared and --limit contradict each other: --shared allows any number of holders")
	case f.limit < 1 || f.limit > wire.MaxLimit:
		return cli.UsageErrorf("--limit is %d: expected a number from 1 to %d; use --shared for no limit", f.limit, wire.MaxLimit)
	case f.conflictCode < 0 || f.conflictCode > maxExitCode:
		return cli.UsageErrorf("--conflict-exit-code is %d: expected a number from 0 to %d", f.conflictCode, maxExitCode)
	case f.set.Changed("conflict-exit-code") && !f.try && f.wait == 0 && !f.limitsQueue():
		return cli.UsageErrorf("--conflict-exit-code needs --try or --wait, or --max-queue, because the default is to wait forever")
	case f.set.Changed("name") && !settings.IsName(f.name):
		return cli.UsageErrorf("--name is %q: it needs a letter or digit", f.name)
	}
	f.note = notetext.Fit(f.note)
	return f.checkPool()
}

// limitsQueue reports whether the user has passed --max-queue.
func (f *acquireFlags) limitsQueue() bool { return f.set != nil && f.set.Changed("max-queue") }

// keys returns the keys from the arguments first, and then the keys from --and or --or.
func (f *acquireFlags) keys(args []string, warn func(string)) ([]string, error) {
	first, err := cli.OneKey(args)
	switch {
	case err != nil && !f.anyOf:
		return nil, err
	case f.isPool():
		return f.members(args, warn)
	}

	keys := []string{first}
	for _, arg := range f.and {
		key, err := cli.ParseKey(arg)
		if err != nil {
			return nil, cli.UsageErrorf("--and: %w", err)
		}
		if slices.Contains(keys, key) {
			return nil, cli.UsageErrorf("the key %q is listed twice", key)
		}
		keys = append(keys, key)
	}
	return keys, nil
}

func (f *acquireFlags) options() []client.LockOption {
	opts := append(f.sharing(), client.WithLease(f.lease), client.WithNote(f.note))
	switch {
	case f.try:
		opts = append(opts, client.WithoutWait())
	case f.wait != 0:
		opts = append(opts, client.WithWait(f.wait))
	case f.candidate:
		opts = append(opts, client.WithWait(campaign.Wait), client.WithOffer())
	}
	if f.limitsQueue() {
		opts = append(opts, client.WithMaxQueue(f.maxQueue))
	}
	return append(opts, client.WithoutHolderLookup()) // The command asks itself, to get the details too.
}

// sharing returns the option for --shared or --limit, if there is one.
func (f *acquireFlags) sharing() []client.LockOption {
	switch {
	case f.shared:
		return []client.LockOption{client.Shared()}
	case f.limit > 1:
		return []client.LockOption{client.Limit(f.limit)}
	}
	return nil
}

// maxHolders returns how many holders of a key the request tolerates, including itself.
func (f *acquireFlags) maxHolders() int {
	if f.shared {
		return wire.MaxLimit
	}
	return f.limit
}

// refusalHint says what to try if the access rules refused an acquire, or returns "". The server's
// reply does not name the rule.
func (f *acquireFlags) refusalHint(err error, program string) string {
	refused, ok := errors.AsType[*client.RefusedError](err)
	switch {
	case !ok || refused.Op != wire.OpAcquire:
		return ""
	case refused.Code == wire.CodeBadLimit:
		return "pass that number as --limit; '" + program + " denials' shows it to an operator"
	case errors.Is(err, settings.ErrSharedOnly) && !f.shared:
		return "this client has only the right acquire_shared, so use --shared, or the --limit that a rule fixes"
	}
	return ""
}
