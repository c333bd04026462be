package commands

import (
	"context"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/client/cmd/cli"
)

const (
	// headStart is how long a machine that cannot run a job leaves the key to the others. Schedulers
	// start jobs at whole seconds, so it ends between two.
	headStart = 1500 * time.Millisecond
	// reportPatience limits the report of an unusable command, and the lease that the report takes.
	reportPatience = 5 * time.Second
)

// reportUnusable records a failed run of a command that is missing or not executable. Only a holder can
// report an outcome, so it takes the keys for a moment. If they are held, their holder will report.
//
// It ignores its own errors, because the user needs the cause and its exit code.
func (r *run) reportUnusable(req *request, name string, cause error) {
	ctx, cancel := context.WithTimeout(context.Background(), reportPatience)
	defer cancel()

	r.connection.options = append(r.connection.naming(name), client.WithUnavailableAfter(0))
	_ = r.connection.withClient(func(locks *client.Client) error {
		if r.flags.try {
			time.Sleep(headStart) // A machine that finds the key held skips the job.
		}

		lease := min(r.flags.lease, reportPatience)
		opts := append(r.flags.sharing(), client.WithLease(lease), client.WithoutWait(), client.WithoutHolderLookup())
		lock, err := req.acquireOnce(ctx, locks, opts)
		if err != nil {
			return err
		}
		r.releaseAsFailed(locks, lock, cause)
		return nil
	})
}

// releaseAsFailed frees the keys of a command that has not started, and reports the exit code of cause.
func (r *run) releaseAsFailed(locks *client.Client, lock *client.MultiLock, cause error) {
	release := func(ctx context.Context, key string, token uint64) error {
		return locks.ReleaseWithOutcome(ctx, key, token, &cli.QuietExit{Code: cli.ExitCode(cause)})
	}
	giveBack(r.sys, release, lock)
}
