package commands

import (
	"context"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/client/cmd/internal/supervisor"
	"github.com/caddylock/caddylock/lockcore/wire"
)

const (
	defaultGrace = 10 * time.Second
	// releasePatience is how long a release waits for a server by default. It is the outage that the
	// default lease survives. A whole lease could keep the caller of a finished job waiting for hours.
	releasePatience = 2 * client.DefaultLease / 3
	// maxPending limits the signals queued for the command.
	maxPending = 64
)

const runHelp = `Waits for the lock KEY, runs a command, and releases the lock when the command has
ended. It renews the lease meanwhile, and exits with the command's code.

The command gets LOCK_KEY and the fencing token LOCK_TOKEN. If the lock is lost, run
terminates the command and exits with 79. If the command leaves processes behind, run
terminates them after --grace and fails. Pass --stop-helpers if they are only helpers.
Start a service like this:

  setsid -f ./app </dev/null >app.log 2>&1

` + cli.ExitHelp + `
  caddylock help jobs        Signals, outages and the command's variables`

const runExample = `
  caddylock run deploy/prod -- ./deploy.sh --fast
  caddylock run encoders --limit 5 -- ./encode.sh
  caddylock run --any 'gpu/{0..3}' -- sh -c 'train --device "${LOCK_KEY#gpu/}"'
  caddylock run staging --token "$token" -- ./deploy.sh
  # Hourly, on only one of the machines that have these lines in a crontab.
  PATH=/usr/local/bin:/usr/bin:/bin
  0 * * * * caddylock run job --envfile client.env --try --at-least 5m -- ./job`

func newRun(sys *cli.System) *cobra.Command {
	r := &run{sys: sys, grace: defaultGrace}
	cmd := &cobra.Command{
		Use: "run KEY [flags] -- COMMAND [ARG...]", Short: "Runs a command while holding a lock",
		Long: runHelp, Example: strings.Trim(runExample, "\n"),
		DisableFlagsInUseLine: true,
		Args:                  cobra.ArbitraryArgs,
		ValidArgsFunction:     filesAfterKey,
		RunE:                  sys.WithExitCode(r.run),
	}
	r.flags = addAcquireFlags(cmd, "USER-COMMAND")
	cmd.Flags().BoolVar(&r.flags.candidate, "candidate", false, "stand by for a leader: a long wait raises no alert")
	cmd.Flags().StringVar(&r.token, "token", "", "run under the lock that this `token` already holds, and do not release it")
	cmd.Flags().Var(&cli.DurationValue{Value: &r.atLeast}, "at-least", "keep the key held this long after the grant, even if the command ends sooner")
	cmd.Flags().Var(&cli.DurationValue{Value: &r.atMost, Minimum: time.Millisecond, Zero: "omit --at-most to run without a time limit"},
		"at-most", "terminate the command after this time")
	cmd.Flags().Var(&cli.DurationValue{Value: &r.grace}, "grace", "how long the command has between TERM and KILL")
	cmd.Flags().BoolVar(&r.stopHelpers, "stop-helpers", false, "terminate processes left behind after --grace without failing")
	cmd.Flags().BoolVar(&r.signalMain, "signal-main", false,
		"forward TERM, HUP and the like to the command alone; for a program that stops its own children, and never for a script without exec")
	cmd.Flags().BoolVar(&r.passSecrets, "pass-secrets", false, "give the command LOCK_ACCESS_TOKEN and LOCK_SECRET")
	r.connection = addConnectionFlags(cmd, sys)
	return cmd
}

type run struct {
	sys        *cli.System
	flags      *acquireFlags
	connection *connection
	// atLeast and atMost are 0 if they are not set.
	grace, atLeast, atMost time.Duration
	// token is the text of --token.
	token string
	// stopHelpers declares the processes that the command leaves behind to be helpers.
	stopHelpers bool
	// signalMain forwards most signals to the command alone.
	signalMain bool
	// passSecrets keeps the access token and other secrets in the command's environment.
	passSecrets bool
	signals     chan os.Signal
}

func (r *run) run(cmd *cobra.Command, args []string) error {
	keys, argv, err := splitAtDash(args, cmd.ArgsLenAtDash(), r.flags.anyOf)
	if err != nil {
		return err
	}
	token, err := r.heldToken()
	if err != nil {
		return err
	}
	req, err := newRequest(r.flags, r.connection, keys)
	if err != nil {
		return err
	}
	// A missing program must not queue. It would look like a healthy standby, and take other jobs' turns.
	if _, err := supervisor.LookUp(argv[0]); err != nil {
		held := false
		if token == 0 {
			held = r.reportUnusable(req, err)
		}
		return withRemedy(err, argv[0], held)
	}

	supervisor.KeepIgnoredSignals()
	r.signals = make(chan os.Signal, maxPending)
	r.sys.Notify(r.signals, cli.TerminatingSignals()...)
	defer r.sys.StopNotify(r.signals)
	return req.withClient(programOf(argv), func(locks *client.Client) error {
		if token != 0 {
			return r.runBorrowed(locks, req.keys[0], token, argv)
		}
		lock, err := r.acquire(locks, req)
		if err != nil {
			return err
		}
		return r.runLocked(locks, lock, req.keys, argv)
	})
}

// splitAtDash returns the keys before "--" and the command after it. Only a pool can have several.
func splitAtDash(args []string, dash int, several bool) (keys, argv []string, err error) {
	switch {
	case dash < 0:
		return nil, nil, cli.UsageErrorf("expected a key, then -- and the command to run")
	case dash == 0:
		return nil, nil, cli.UsageErrorf("expected a key before --")
	case dash > 1 && !several:
		return nil, nil, cli.UsageErrorf("expected one key before --, not %d; put --and before each further key, or pass --any to take one of them", dash)
	case len(args) == dash:
		return nil, nil, cli.UsageErrorf("missing command after --")
	}
	return args[:dash], args[dash:], nil
}

// acquire waits for the lock or a signal. It consumes a signal only if it returns that signal as
// its error.
func (r *run) acquire(locks *client.Client, req *request) (*client.MultiLock, error) {
	opts := []client.LockOption{client.WithMargin(supervisor.Margin(r.flags.lease, r.grace))}
	if r.atLeast != 0 {
		opts = append(opts, client.WithAtLeast(r.atLeast))
	}
	lock, interrupted, err := r.untilSignal(func(ctx context.Context) (*client.MultiLock, error) {
		lock, err := req.acquire(ctx, locks, opts...)
		if err != nil {
			return nil, err
		}
		if err := req.checkEnclosingHeld(ctx, locks); err != nil {
			giveBack(r.sys, locks.Release, lock)
			return nil, err
		}
		return lock, nil
	})
	if interrupted == nil {
		return lock, err
	}
	if err == nil { // The grant arrived as well.
		giveBack(r.sys, locks.Release, lock)
	}
	return nil, interrupted
}

// untilSignal calls get with a context that a signal cancels. It also returns that signal, or nil.
func (r *run) untilSignal(get func(context.Context) (*client.MultiLock, error)) (*client.MultiLock, *cli.SignalError, error) {
	ctx, cancel := context.WithCancelCause(context.Background())
	done := make(chan struct{})
	var interrupted *cli.SignalError
	go func() {
		defer close(done)
		select {
		case sig := <-r.signals:
			interrupted = &cli.SignalError{Signal: sig}
			cancel(interrupted)
		case <-ctx.Done():
		}
	}()
	lock, err := get(ctx)
	cancel(nil)
	<-done
	return lock, interrupted, err
}

// runLocked runs the command under lock. If the command does not start, it frees the keys.
func (r *run) runLocked(locks *client.Client, lock *client.MultiLock, keys []string, argv []string) error {
	started, err := r.newCommand(locks, lock, keys, argv).Run(lock)
	if !started {
		r.releaseAsFailed(locks, lock, err)
	}
	return err
}

// newCommand returns the command, with the variables that describe lock.
func (r *run) newCommand(locks *client.Client, lock *client.MultiLock, keys []string, argv []string) *supervisor.Command {
	environ := r.sys.Environ
	if !r.passSecrets {
		environ = withoutSecrets(environ)
	}
	if r.connection.hasTokenFromFlag() {
		environ = append(slices.Clip(environ), tokenWithheld)
	}
	environ = append(slices.DeleteFunc(slices.Clone(environ), sets(wire.ParentsVariable)), locks.ChildEnv())
	environ = withEnclosing(environ, r.sys.Getenv(enclosingVariable), lock.Locks(), r.flags.maxHolders(), r.connection.checksum)

	return &supervisor.Command{
		Args: argv, Environ: withLocks(environ, inOrder(lock, keys)),
		Grace: r.grace, AtMost: r.atMost, Signals: r.signals, System: r.sys, Log: r.connection.logger(),
		StopHelpers: r.stopHelpers, SignalMain: r.signalMain, InPool: r.flags.isPool(),
		Client: locks, ReleaseWithin: r.connection.patienceFor(max(releasePatience, r.flags.wait)),
	}
}

// filesAfterKey completes file names for all arguments except the first.
func filesAfterKey(_ *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
	if len(args) == 0 {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	return nil, cobra.ShellCompDirectiveDefault
}
