package supervisor

import (
	"log/slog"
	"os"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/client/cmd/cli"
)

// Command is a program to run under a lock.
type Command struct {
	// Path is the result of [LookUp].
	Path string
	// Args and Environ have the format of os.Args and os.Environ.
	Args, Environ []string
	// Grace is the time between TERM and KILL.
	Grace time.Duration
	// AtMost limits how long the group may run. 0 means no limit.
	AtMost time.Duration
	// Signals delivers the signals to forward. The caller subscribes it to the terminating signals,
	// and Run adds the job control signals.
	Signals chan os.Signal
	System  *cli.System
	Log     *slog.Logger
}

// Run runs the command and then releases lock. It returns a [cli.QuietExit] if the command finished
// under the lock. If the command does not start, the caller must release the lock.
func (c *Command) Run(lock *client.Lock) error {
	sys := c.System
	sys.Notify(c.Signals, jobControlSignals()...) // Before the start, so that Ctrl+Z never stops only the wrapper.
	if err := lock.Err(); err != nil {
		return cli.ExitErrorf(cli.ExitNotHeld, "%w; the command was not started", err) // The wrapper was paused after the grant.
	}
	started, err := startJob(c.Path, c.Args, c.Environ, []*os.File{sys.Stdin, sys.Stdout, sys.Stderr})
	if err != nil {
		return startError(c.Args[0], c.Path, err)
	}
	c.Log.Info("command started", "path", c.Path)
	s := &supervisor{Command: c, lock: lock, job: started}
	return s.finish(s.wait(started.stopped, started.ended))
}
