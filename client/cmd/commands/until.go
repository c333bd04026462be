package commands

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/pflag"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/client/cmd/internal/until"
	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/internal/durations"
	"github.com/caddylock/caddylock/lockcore/wire"
)

const untilHelp = `--until takes a time, a day or both: 17:00, 5pm, "tomorrow 9:00", friday, "31 Jan",
"2030-01-31 17:00 UTC". The default is this machine's time zone. A day without a time
lasts to its end.`

// untilSlack is how much later than --until a lease may end.
const untilSlack = 500 * time.Millisecond

// untilFlag is --until, which gives a lease by its end.
type untilFlag struct {
	flags *pflag.FlagSet
	// end is zero unless the flag is set.
	end time.Time
}

func addUntilFlag(flags *pflag.FlagSet) *untilFlag {
	u := &untilFlag{flags: flags}
	flags.Func("until", "let the lease end at this `time` or date, in place of --lease", func(text string) (err error) {
		u.end, err = until.Parse(text, time.Now())
		return err
	})
	return u
}

func (u *untilFlag) isSet() bool { return !u.end.IsZero() }

func (u *untilFlag) check() error {
	if u.isSet() && u.flags.Changed("lease") {
		return cli.UsageErrorf("--until and --lease contradict each other: both say when the lock ends")
	}
	return nil
}

// mentionQuotes adds a hint to an error in the arguments, because a word after the key may be part of the time.
func (u *untilFlag) mentionQuotes(err error, args []string) error {
	if !u.isSet() || len(args) < 2 {
		return err
	}
	return fmt.Errorf(`%w; a time of several words needs quotes, as in --until "monday 9:00"`, err)
}

// lease returns the time from now to the end, within the bounds of the protocol.
func (u *untilFlag) lease() time.Duration {
	return min(max(minLease, time.Until(u.end).Round(time.Millisecond)), wire.MaxWait)
}

// understood tells the user how the flag was read.
func (u *untilFlag) understood() string {
	return fmt.Sprintf("--until is %s, in %s", until.Format(u.end), adminapi.DurationText(time.Until(u.end)))
}

// acquire acquires the keys of a request with leases that last until the end. A wait ends then too.
func (u *untilFlag) acquire(ctx context.Context, req *request, locks *client.Client) (*client.MultiLock, error) {
	f := req.flags
	f.lease = u.lease()

	// With a deadline, the request would report a server that does not answer.
	waiting, stop := context.WithCancel(ctx)
	defer stop()
	defer time.AfterFunc(f.lease, stop).Stop()
	all, err := req.acquire(waiting, locks, client.WithoutRenewal())
	switch {
	case errors.Is(err, context.Canceled) && ctx.Err() == nil:
		return nil, u.passed(f)
	case err != nil:
		return nil, err
	case f.lease-u.lease() <= untilSlack:
		return all, nil
	}

	// A lease starts at its grant, so these would end too late by the time of the wait.
	f.lease = u.lease()
	if f.lease > minLease {
		err = all.Renew(ctx, f.lease)
	} else {
		err = u.passed(f)
	}
	if err != nil {
		giveBack(req.connection.sys, locks.Release, all)
		return nil, err
	}
	return all, nil
}

// passed returns the result for a wait that has lasted to the end.
func (u *untilFlag) passed(f *acquireFlags) error {
	if f.quiet {
		return &cli.QuietExit{Code: f.conflictCode}
	}
	return cli.ExitErrorf(f.conflictCode, "timed out waiting, because --until has passed: %s", until.Format(u.end))
}

// nameMaxLease adds the limit to the error for a lease that is too long, if the server says what it is.
func nameMaxLease(ctx context.Context, locks *client.Client, lease time.Duration, err error) error {
	refused, ok := errors.AsType[*client.RefusedError](err)
	if !ok || refused.Code != wire.CodeBadLease {
		return err
	}

	ctx, cancel := context.WithTimeout(ctx, noticeLookupTimeout)
	defer cancel()
	limit := private.MaxLease(locks, ctx)
	if limit == 0 || lease <= limit {
		return err
	}
	latest := until.Format(time.Now().Add(limit))
	return fmt.Errorf("%w; max_lease is %s, so the latest end is %s, unless an operator raises it", err, durations.Text(limit), latest)
}
