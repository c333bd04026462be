package commands

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/spf13/cobra"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// minLease is the shortest lease that the protocol can express.
const minLease = time.Millisecond

// acquireFlags holds the flags that "run" and "acquire" share.
type acquireFlags struct {
	lease, wait time.Duration
	try         bool
}

func addAcquireFlags(cmd *cobra.Command) *acquireFlags {
	f := &acquireFlags{}
	addLeaseFlag(cmd, &f.lease)
	zero := "0 is ambiguous: omit --wait to wait forever, or use --try not to wait"
	cmd.Flags().Var(&cli.DurationValue{Value: &f.wait, Minimum: time.Millisecond, Zero: zero}, "wait", "how long to wait for the lock (default forever)")
	cmd.Flags().BoolVar(&f.try, "try", false, "do not wait for the lock")
	return f
}

func addLeaseFlag(cmd *cobra.Command, lease *time.Duration) {
	*lease = client.DefaultLease
	cmd.Flags().Var(&cli.DurationValue{Value: lease, Minimum: minLease}, "lease", "how long the lock lasts without renewal; limited by the server's max_lease")
}

func (f *acquireFlags) check() error {
	if f.try && f.wait != 0 {
		return cli.UsageErrorf("--try and --wait contradict each other: --try does not wait")
	}
	return nil
}

func (f *acquireFlags) options() []client.LockOption {
	opts := []client.LockOption{client.WithLease(f.lease)}
	switch {
	case f.try:
		opts = append(opts, client.WithoutWait())
	case f.wait != 0:
		opts = append(opts, client.WithWait(f.wait))
	}
	return opts
}

// acquire acquires key. A timeout error names the key and the waiting time.
func (f *acquireFlags) acquire(ctx context.Context, locks *client.Client, log *slog.Logger, key string, more ...client.LockOption) (*client.Lock, error) {
	start := time.Now()
	log.Info("acquiring the lock", "key", key)
	lock, err := locks.Acquire(ctx, key, append(f.options(), more...)...)
	switch {
	case err == nil:
		log.Info("lock acquired", "key", key, "token", wire.FormatToken(lock.Token()), "waited", time.Since(start).Round(time.Millisecond))
		return lock, nil
	case errors.Is(err, client.ErrTimeout) && f.try:
		return nil, cli.ExitErrorf(cli.ExitTimeout, "%q is held by another client", key)
	case errors.Is(err, client.ErrTimeout):
		return nil, cli.ExitErrorf(cli.ExitTimeout, "timed out waiting for %q after %s", key, f.wait)
	case errors.Is(err, client.ErrRefused), errors.Is(err, client.ErrUnavailable):
		return nil, err
	}
	return nil, fmt.Errorf("waiting for the lock: %w", err)
}
