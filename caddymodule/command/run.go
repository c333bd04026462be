package command

import (
	"context"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/lockcore/wire"
)

const (
	defaultGrace = 10 * time.Second
	// maxPending limits the signals queued for the command.
	maxPending = 64
)

const runHelp = `Acquires the lock KEY, runs a command, and renews the lease while it runs. The lock
is released once the command's whole process group has exited. Signals are forwarded.

The command gets the key in LOCK_KEY and the fencing token in LOCK_TOKEN.
LOCK_ACCESS_TOKEN and LOCK_SECRET are removed from its environment, unless you pass
--pass-secrets.

If the lock is lost, the group is sent TERM, and KILL after --grace. Processes that
outlive the command get --grace to exit, and are then terminated in the same way.

If this process is killed, the lock expires with its lease. On Linux the command is
killed too, but not its children. A command that is paused for longer than the lease
can still write briefly when it resumes. To prevent that, make the protected
resource check LOCK_TOKEN and reject smaller tokens.

` + runExitHelp

const runExample = `
  caddy lock run deploy/prod -- ./deploy.sh --fast
  caddy lock run reports/daily --try -- sh -c 'make report && make send'
  */5 * * * * LOCK_ADDR=lock1,lock2 caddy lock run sync --wait 1m -- /usr/local/bin/sync`

func newRun(sys *system) *cobra.Command {
	r := &run{sys: sys, grace: defaultGrace}
	cmd := &cobra.Command{
		Use: "run KEY [flags] -- COMMAND [ARG...]", Short: "Runs a command while holding a lock",
		Long: runHelp, Example: strings.Trim(runExample, "\n"),
		DisableFlagsInUseLine: true,
		Args:                  cobra.ArbitraryArgs,
		ValidArgsFunction:     filesAfterKey,
		RunE:                  sys.withExitCode(r.run),
	}
	r.flags = addAcquireFlags(cmd)
	cmd.Flags().Var(&durationValue{value: &r.grace}, "grace", "how long the command has between TERM and KILL")
	cmd.Flags().BoolVar(&r.passSecrets, "pass-secrets", false, "leave LOCK_ACCESS_TOKEN and LOCK_SECRET in the command's environment, for a nested caddy lock")
	r.connection = addConnectionFlags(cmd, sys)
	return cmd
}

type run struct {
	sys        *system
	flags      *acquireFlags
	connection *connection
	grace      time.Duration
	// passSecrets keeps the access token and other secrets in the command's environment.
	passSecrets bool
	signals     chan os.Signal
}

func (r *run) run(cmd *cobra.Command, args []string) error {
	key, argv, err := splitAtDash(args, cmd.ArgsLenAtDash())
	if err != nil {
		return err
	}
	if err := r.flags.check(); err != nil {
		return err
	}
	path, err := lookUp(argv[0])
	if err != nil {
		return err
	}
	r.sys.warnOfOddKey(cmd.CommandPath(), key)
	r.signals = make(chan os.Signal, maxPending)
	r.sys.notify(r.signals, terminatingSignals()...)
	defer r.sys.stopNotify(r.signals)
	return r.connection.withClient(func(locks *client.Client) error {
		lock, err := r.acquire(locks, key)
		if err != nil {
			return err
		}
		return r.runLocked(lock, cmd.CommandPath(), path, argv)
	})
}

// splitAtDash returns the key before "--" and the command after it.
func splitAtDash(args []string, dash int) (key string, argv []string, err error) {
	switch {
	case dash < 0:
		return "", nil, usageErrorf("expected a key, then -- and the command to run")
	case dash != 1:
		return "", nil, usageErrorf("expected one key before --, not %d", dash)
	case len(args) == 1:
		return "", nil, usageErrorf("missing command after --")
	}
	key, err = parseKey(args[0])
	return key, args[1:], err
}

// acquire waits for the lock or a signal. It consumes a signal only if it returns that signal as
// its error.
func (r *run) acquire(locks *client.Client, key string) (*client.Lock, error) {
	ctx, cancel := context.WithCancelCause(context.Background())
	done := make(chan struct{})
	var interrupted *signalError
	go func() {
		defer close(done)
		select {
		case sig := <-r.signals:
			interrupted = &signalError{sig}
			cancel(interrupted)
		case <-ctx.Done():
		}
	}()
	lock, err := r.flags.acquire(ctx, locks, r.connection.logger(), key)
	cancel(nil)
	<-done
	if interrupted != nil { // The grant may have arrived as well.
		return nil, interrupted // Closing the client releases it.
	}
	return lock, err
}

// runLocked runs the command under lock. If the command does not start, closing the client releases
// the lock.
func (r *run) runLocked(lock *client.Lock, name, path string, argv []string) error {
	environ := r.sys.environ
	if !r.passSecrets {
		environ = withoutSecrets(environ)
	}
	environ = withLock(environ, lock)
	r.sys.notify(r.signals, jobControlSignals()...) // Before the start, so that Ctrl+Z never stops only the wrapper.
	if err := lock.Err(); err != nil {
		return exitErrorf(exitNotHeld, "%w; the command was not started", err) // The wrapper was paused after the grant.
	}
	started, err := startJob(path, argv, environ, []*os.File{r.sys.stdin, r.sys.stdout, r.sys.stderr})
	if err != nil {
		return startError(argv[0], path, err)
	}
	r.connection.logger().Info("command started", "path", path)
	s := &supervisor{run: r, name: name, lock: lock, job: started}
	return s.finish(s.wait(started.stopped, started.ended))
}

// withLock sets LOCK_KEY and LOCK_TOKEN, replacing the values of an enclosing wrapper.
func withLock(environ []string, lock *client.Lock) []string {
	list := slices.DeleteFunc(slices.Clone(environ), func(entry string) bool {
		return strings.HasPrefix(entry, "LOCK_KEY=") || strings.HasPrefix(entry, "LOCK_TOKEN=")
	})
	return append(list, "LOCK_KEY="+lock.Key(), "LOCK_TOKEN="+wire.FormatToken(lock.Token()))
}
