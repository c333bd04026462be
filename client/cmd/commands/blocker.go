package commands

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/client/cmd/internal/until"
	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/internal/durations"
	"github.com/caddylock/caddylock/lockcore/wire"
)

const (
	// longLease is the remaining time above which a message names the end of a lease. Shorter leases are
	// mostly renewed, so their end says nothing about the wait.
	longLease = time.Minute
	// refusalLookupTimeout is how long a refused command waits to learn who is in its way.
	refusalLookupTimeout = 500 * time.Millisecond
	// maxMemberLookups bounds the members of a pool that it asks about.
	maxMemberLookups = 16
)

// blocker is the holder or the waiter that keeps an acquire from a key. It is zero if there is none.
type blocker struct {
	client.Holder
	// Left is the remaining lease of a holder.
	Left time.Duration
}

func blockerOf(ctx context.Context, locks *client.Client, key string, opts ...client.LockOption) (blocker, error) {
	holder, details, err := private.Blocker(locks, ctx, key, opts...)
	return blocker{holder, details.Left}, err
}

// String returns a phrase such as `held by ana for 6 s so far; note: "demo"`.
func (b blocker) String() string {
	details := detailsText(wire.Details{Note: b.Note, Left: b.Left})
	if b.Waiting {
		return client.Holder{Name: b.Name, Age: b.Age, Holders: b.Holders, Waiting: true}.String() + details
	}

	text := client.Holder{Name: b.Name, Age: b.Age, Holders: 1}.String() + " so far"
	if b.Holders > 1 {
		text += fmt.Sprintf(", and by %d more", b.Holders-1)
	}
	return text + details
}

// detailsText returns the end of a phrase that has named a blocker, or "" if there is nothing to add.
func detailsText(d wire.Details) string {
	text := adminapi.NoteClause(d.Note)
	if d.Left > longLease {
		text += "; its lease ends " + endText(d.Left) + ", unless renewed"
	}
	return text
}

// endText says when a lease ends, as in "Thu 2030-01-31 17:00 CET, in 2h58m".
func endText(left time.Duration) string {
	// The lease of --until 17:00 ends a moment before or after that.
	end := time.Now().Add(left + untilSlack/2).Truncate(time.Minute)
	return until.Format(end) + ", in " + adminapi.DurationText(left)
}

// showHolder prints and returns the first holder of key, for a user who has passed no token.
func showHolder(ctx context.Context, sys *cli.System, locks *client.Client, key string) (blocker, error) {
	holder, err := blockerOf(ctx, locks, key)
	switch {
	case errors.Is(err, client.ErrRefused):
		return holder, fmt.Errorf("%w; without the right to query the key, pass its token", err)
	case err != nil:
		return holder, err
	case holder.Holders == 0:
		return holder, cli.ExitErrorf(cli.ExitNotHeld, "%q is not held", key)
	}

	sys.PrintStderr(fmt.Sprintf("%q is %s", key, holder))
	if holder.Holders > 1 {
		sys.PrintStderr(fmt.Sprintf("this concerns only the first holder; for another, pass the token that '%s show' lists", sys.Name))
	}
	return holder, nil
}

// waitingOf is like [client.Client.Waiting], and adds the details of the blocker to the description.
func waitingOf(ctx context.Context, locks *client.Client, key string) (client.Waiting, error) {
	waiting, details, err := private.Waiting(locks, ctx, key)
	waiting.Description += detailsText(details)
	return waiting, err
}

// refusedBy returns who has kept the request from key. The answer only improves an error, so it is zero
// if the server does not tell in time.
func (r *request) refusedBy(ctx context.Context, locks *client.Client, key string) blocker {
	ctx, cancel := context.WithTimeout(ctx, refusalLookupTimeout)
	defer cancel()
	b, _ := blockerOf(ctx, locks, key, r.flags.sharing()...)
	return b
}

// reservedAmong returns a clause about the first of the keys whose holder has a note, or else a long lease.
// It returns "" if there is none.
func (r *request) reservedAmong(ctx context.Context, locks *client.Client, keys []string) string {
	blockers := make([]blocker, min(len(keys), maxMemberLookups))
	var lookups sync.WaitGroup
	for i := range blockers {
		lookups.Go(func() { blockers[i] = r.refusedBy(ctx, locks, keys[i]) })
	}
	lookups.Wait()

	i := slices.IndexFunc(blockers, func(b blocker) bool { return b.Note != "" })
	if i < 0 {
		i = slices.IndexFunc(blockers, func(b blocker) bool { return b.Left > longLease })
	}
	if i < 0 {
		return ""
	}
	return fmt.Sprintf("; %q is %s", keys[i], blockers[i])
}

// conflict returns the result for a key that was not granted in time. poolWait is the server's description
// of a wait for a pool, or "".
func (r *request) conflict(ctx context.Context, locks *client.Client, key, poolWait string) error {
	f := r.flags
	switch {
	case f.quiet:
		return &cli.QuietExit{Code: f.conflictCode}
	case f.isPool() && f.try:
		reserved := r.reservedAmong(ctx, locks, r.keys)
		return cli.ExitErrorf(f.conflictCode, "cannot have %s now: too few are free, or an earlier caller is next%s", f.describeDemand(key), reserved)
	case poolWait != "":
		return cli.ExitErrorf(f.conflictCode, "timed out after %s waiting for %s", durations.Text(f.wait), poolWait)
	case f.isPool():
		return cli.ExitErrorf(f.conflictCode, "timed out waiting for %s after %s", f.describeDemand(key), durations.Text(f.wait))
	}

	b := r.refusedBy(ctx, locks, key)
	switch known := b.Holders > 0; {
	case f.try && known:
		return cli.ExitErrorf(f.conflictCode, "%q is %s%s", key, b, f.sharingHint(b))
	case f.try:
		return cli.ExitErrorf(f.conflictCode, "%q is held by another client", key)
	case known:
		return cli.ExitErrorf(f.conflictCode, "timed out waiting for %q after %s; it is %s", key, durations.Text(f.wait), b)
	}
	return cli.ExitErrorf(f.conflictCode, "timed out waiting for %q after %s", key, durations.Text(f.wait))
}

// queueFull returns the result for a key or pool whose queue has reached --max-queue.
func (r *request) queueFull(ctx context.Context, locks *client.Client, key string) error {
	f := r.flags
	if f.quiet {
		return &cli.QuietExit{Code: f.conflictCode}
	}

	keys := []string{key}
	if f.isPool() {
		keys = r.keys
	}
	reserved := r.reservedAmong(ctx, locks, keys)
	return cli.ExitErrorf(f.conflictCode, "not waiting for %q, because its queue is full (--max-queue %d)%s", key, f.maxQueue, reserved)
}

// sharingHint explains a refusal that would otherwise puzzle a reader, because the named holder may
// be a reader too. The note of a freeze explains it better.
func (f *acquireFlags) sharingHint(named blocker) string {
	if !f.shared || named.Waiting || named.Note != "" {
		return ""
	}
	return "; a holder or an earlier waiter does not allow another reader"
}
