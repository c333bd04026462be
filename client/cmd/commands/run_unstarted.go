package commands

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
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
	// unusableName stands for an unusable command in the client's name, which is public. Such a command can be
	// any word of a misquoted line, such as a variable with a password, or a URL.
	unusableName = "caddylock"
)

// reportUnusable records a failed run of a command that is missing or not executable. Only a holder can
// report an outcome, so it takes the keys for a moment. If they are held, it returns true, and their holder
// will report.
//
// It ignores its own errors, because the user needs the cause and its exit code.
func (r *run) reportUnusable(req *request, cause error) (held bool) {
	ctx, cancel := context.WithTimeout(context.Background(), reportPatience)
	defer cancel()

	r.connection.options = append(r.connection.naming(unusableName), client.WithUnavailableAfter(0))
	err := r.connection.withClient(func(locks *client.Client) error {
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
	_, held = errors.AsType[*client.HeldError](err)
	return held
}

// withRemedy adds advice to the error of a failed lookup. held reports whether another client has the key.
func withRemedy(cause error, command string, held bool) error {
	_, err := os.Lstat(command)
	isShellSyntax := err != nil && !plainPath.MatchString(command)
	switch {
	case runtime.GOOS == "windows": // It has neither env nor sh.
		return cause
	case isShellSyntax:
		return fmt.Errorf(`%w; run starts no shell, so put "env" before a variable, or "sh -c" before a quoted command line`, cause)
	case held:
		return fmt.Errorf(`%w; if the key's holder is rebuilding the program, write "sh -c 'exec PROGRAM'", which looks for it after the wait`, cause)
	}
	return cause
}

// releaseAsFailed frees the keys of a command that has not started, and reports the exit code of cause.
func (r *run) releaseAsFailed(locks *client.Client, lock *client.MultiLock, cause error) {
	release := func(ctx context.Context, key string, token uint64) error {
		return locks.ReleaseWithOutcome(ctx, key, token, &cli.QuietExit{Code: cli.ExitCode(cause)})
	}
	giveBack(r.sys, release, lock)
}
