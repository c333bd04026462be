package supervisor

import (
	"log/slog"
	"os"
	"runtime"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/client/cmd/cli"
)

// Command is a program to run under a lock.
type Command struct {
	// Args and Environ have the format of os.Args and os.Environ.
	Args, Environ []string
	// Grace is the time between TERM and KILL, unless a lease ends sooner.
	Grace time.Duration
	// AtMost limits how long the group may run, apart from the grace of helpers. 0 means no limit.
	AtMost time.Duration
	// StopHelpers declares the leftovers to be helpers, so that a run does not fail when their grace ends.
	StopHelpers bool
	// SignalMain forwards most signals to the command alone, which must then stop its own children.
	SignalMain bool
	// InPool reports whether the keys are members of a pool.
	InPool bool
	// Client holds the lock. The caller must close it, which completes a release that is under way.
	Client *client.Client
	// ReleaseWithin limits how long a release waits for a server. The lease limits it too.
	ReleaseWithin time.Duration
	// LeaveFor, if not 0, replaces the release with a last renewal for this time. It is for a lock that
	// belongs to another process.
	LeaveFor time.Duration
	// Signals delivers the signals to forward. The caller subscribes it to the terminating signals,
	// and Run adds the job control signals.
	Signals chan os.Signal
	System  *cli.System
	Log     *slog.Logger
}

// Run runs the command and then releases lock. It returns a [cli.QuietExit] if the command finished
// under the lock. If the command does not start, the caller must release the keys.
func (c *Command) Run(lock *client.MultiLock) (started bool, err error) {
	j, err := c.start(lock)
	if err != nil {
		return false, err
	}

	// Go aborts if it cannot start a thread, as when the job has filled its account's limit. With one
	// processor it seldom needs another thread. This must follow the start, because a slow exec occupies a
	// processor, and the renewals need a second one. Spare threads would break an account with a small limit.
	runtime.GOMAXPROCS(1)

	s := &supervisor{Command: c, lock: allLocks{lock, c.Client}, job: j, elapsed: startStopwatch()}
	return true, s.supervise(j.stopped, j.ended)
}

// start starts the command, unless a signal has arrived or the lock has ended since the grant.
func (c *Command) start(lock *client.MultiLock) (*job, error) {
	// The previous holder may have installed another program. The lookup can be slow, so it precedes the checks.
	path, lookUpErr := LookUp(c.Args[0])
	if len(c.Signals) > 0 {
		return nil, &cli.SignalError{Signal: <-c.Signals}
	}
	sys := c.System
	sys.Notify(c.Signals, jobControlSignals()...) // Before the start, so that Ctrl+Z never stops only the wrapper.
	if err := lock.Err(); err != nil {
		return nil, c.lossError(err, "was not started") // The wrapper was paused after the grant.
	}
	if lookUpErr != nil {
		return nil, lookUpErr
	}

	j, err := startJob(path, c.Args, c.Environ, []*os.File{sys.Stdin, sys.Stdout, sys.Stderr}, c.SignalMain)
	if err != nil {
		return nil, startError(c.Args[0], path, err)
	}
	c.Log.Info("command started", "path", path)
	return j, nil
}
