package command

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"time"

	"github.com/caddylock/caddylock/client"
)

const (
	// pollInterval is how often a group is looked at whose leader has ended: the
	// system tells nobody when it becomes empty.
	pollInterval = 20 * time.Millisecond
	// killTimeout is how long what was killed may take to be gone. What hangs in
	// the kernel may take for ever.
	killTimeout = 10 * time.Second
)

// commandEnded is the exit code of a command that ended under its lock. There is
// nothing to say about it.
type commandEnded struct {
	code int
	// last is what is done when nothing else is left to do.
	last func()
}

func (s *commandEnded) Error() string { return fmt.Sprintf("the command exited with code %d", s.code) }

// processGroup is the part of a [job] that a watch uses.
type processGroup interface {
	pass(os.Signal)
	end()
	kill()
	alive() bool
	code() int
	leaveTerminal()
	interruptOthers()
	suspend(signals chan os.Signal) (suspended bool)
	mayResume() bool
	resume()
}

// heldLock is the part of a [client.Lock] that a watch uses.
type heldLock interface {
	Key() string
	Done() <-chan struct{}
	Err() error
	Deadline() time.Time
	Detach()
	Release(context.Context) error
}

// watch is a command that runs under a lock.
type watch struct {
	run  *run
	name string // of the subcommand, for what it says
	lock heldLock
	job  processGroup
	// lost says that the lock ended while something of the command ran.
	lost bool
	// terminated reports whether the group was sent TERM. Nothing postpones its KILL then.
	terminated bool
	// steps is what is done next to end the group, and when.
	steps []step
	timer *time.Timer
	// paused says that the command waits to be continued.
	paused bool
	ticker *time.Ticker
}

type step struct {
	after time.Duration
	do    func()
}

// untilGone waits until nothing of the command's group is left, and reports
// whether that came about. The channels say when the command stops and when it ends.
func (w *watch) untilGone(stopped, ended <-chan struct{}) (gone bool) {
	w.timer, w.ticker = time.NewTimer(0), time.NewTicker(pollInterval)
	w.timer.Stop()
	w.ticker.Stop()
	defer w.timer.Stop()
	defer w.ticker.Stop()
	lost := w.lock.Done()
	for stuck := false; !stuck; {
		select {
		case sig := <-w.run.signals:
			w.log().Info("passing a signal on", "signal", sig)
			w.job.pass(sig)
		case <-stopped:
			w.suspend()
		case <-lost:
			lost = nil
			w.endBecauseLost()
		case <-ended:
			stopped, ended = nil, nil
			if w.commandEnded(); !w.job.alive() {
				return true
			}
		case <-w.ticker.C:
			if w.look(); ended == nil && !w.job.alive() {
				return true
			}
		case <-w.timer.C:
			stuck = !w.nextStep()
		}
	}
	return false
}

func (w *watch) log() *slog.Logger { return w.run.connection.logger() }

// endBecauseLost ends whatever of the group still runs.
func (w *watch) endBecauseLost() {
	w.lost = true
	if w.terminated {
		return
	}
	w.terminated = true
	w.job.end()
	w.escalate(step{w.run.grace, w.job.kill}, step{killTimeout, nil})
}

// commandEnded gives the leftovers time, unless they are being ended already.
func (w *watch) commandEnded() {
	w.log().Info("command ended", "code", w.job.code())
	w.job.leaveTerminal()
	w.paused = false // Resuming would stop the ticker, which now watches the leftovers.
	w.ticker.Reset(pollInterval)
	if !w.terminated {
		w.escalate(step{w.run.grace, w.endLeftovers}, step{w.run.grace, w.job.kill}, step{killTimeout, nil})
	}
}

func (w *watch) endLeftovers() {
	w.run.sys.say(w.name, "the command has ended and left processes behind, which are ended now")
	w.terminated = true
	w.job.end()
}

func (w *watch) escalate(steps ...step) {
	w.steps = steps
	w.timer.Reset(steps[0].after)
}

// nextStep reports whether there is another one.
func (w *watch) nextStep() bool {
	do := w.steps[0].do
	if w.steps = w.steps[1:]; len(w.steps) == 0 {
		return false
	}
	do()
	w.timer.Reset(w.steps[0].after)
	return true
}

// suspend stops the wrapper with the command, or waits for its terminal, and goes on with it.
func (w *watch) suspend() {
	if !w.job.suspend(w.run.signals) {
		return
	}
	w.paused = true
	w.ticker.Reset(pollInterval)
	w.look()
}

// look continues a command that was paused, but not before it is certain that the
// lock outlasted the pause.
func (w *watch) look() {
	if w.paused && !w.lost && time.Now().Before(w.lock.Deadline()) && w.job.mayResume() {
		w.paused = false
		w.ticker.Stop()
		w.job.resume()
	}
}

// finish releases the lock and says how the run ended.
func (w *watch) finish(gone bool) error {
	if !gone {
		w.lock.Detach()
		return coded(exitOther, "a process of the command is left that cannot be killed; its lock on %q is left to its lease", w.lock.Key())
	}
	if w.lost {
		return coded(exitNotHeld, "%w; the command was ended", w.lock.Err())
	}
	err := w.lock.Release(context.Background())
	switch {
	case errors.Is(err, client.ErrLost):
		return coded(exitNotHeld, "%w; the command exited with code %d", err, w.job.code())
	case err != nil:
		w.run.sys.say(w.name, fmt.Sprintf("warning: the lock is left to its lease: %v", err))
	default:
		w.log().Info("lock released", "key", w.lock.Key())
	}
	return &commandEnded{w.job.code(), w.job.interruptOthers}
}
