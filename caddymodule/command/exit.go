package command

import (
	"context"
	"errors"
	"fmt"
	"os"
	"syscall"

	"github.com/caddylock/caddylock/client"
)

// Exit codes follow sysexits.h where it defines one.
const (
	exitOK          = 0
	exitNo          = 1
	exitUsage       = 64
	exitUnavailable = 69
	exitOther       = 70
	exitTimeout     = 75
	exitRefused     = 77
	exitNotHeld     = 79
	exitNoExec      = 126
	exitNotFound    = 127
	// exitSignal is added to the number of a signal.
	exitSignal = 128
)

const exitHelp = `Exit codes:
  0   success
  64  usage error
  69  no lock server is reachable
  70  other error
  75  the lock was not acquired in time (--try, --wait)
  77  the lock server rejected the request
  79  the lock is not held, or was lost
  128+n  ended by signal n while it waited`

const runExitHelp = `Exit codes: the command's own, or 128+n if signal n ended it. Otherwise:
  64  usage error
  69  no lock server is reachable
  70  other error
  75  the lock was not acquired in time (--try, --wait)
  77  the lock server rejected the request
  79  the lock was lost; the command was terminated
  126 the command cannot be executed
  127 the command was not found
  128+n  ended by signal n while it waited for the lock`

// codedError is an error with an exit code.
type codedError struct {
	code int
	err  error
}

func (e *codedError) Error() string { return e.err.Error() }

func (e *codedError) Unwrap() error { return e.err }

func exitErrorf(code int, format string, args ...any) error {
	return &codedError{code, fmt.Errorf(format, args...)}
}

func usageErrorf(format string, args ...any) error { return exitErrorf(exitUsage, format, args...) }

// signalError means that a signal ended the subcommand.
type signalError struct{ signal os.Signal }

func (e *signalError) Error() string { return "ended by signal: " + e.signal.String() }

func (e *signalError) code() int {
	number, _ := e.signal.(syscall.Signal)
	return exitSignal + int(number)
}

// exitCode returns the exit code for err. If err wraps several errors, the most specific one about
// the lock wins.
func exitCode(err error) int {
	if err == nil {
		return exitOK
	}
	if coded, ok := errors.AsType[*codedError](err); ok {
		return coded.code
	}
	if sig, ok := errors.AsType[*signalError](err); ok {
		return sig.code()
	}
	for _, known := range []struct {
		err  error
		code int
	}{
		{client.ErrTimeout, exitTimeout},
		{client.ErrNotHeld, exitNotHeld},
		{client.ErrLost, exitNotHeld},
		{client.ErrRefused, exitRefused},
		{client.ErrUnavailable, exitUnavailable},
	} {
		if errors.Is(err, known.err) {
			return known.code
		}
	}
	return exitOther
}

// report prints err on one line and returns the exit code. It prints nothing for a closed pipe,
// which is normal in a pipeline.
func (s *system) report(command string, err error) int {
	if exit, ok := errors.AsType[*commandExit](err); ok {
		exit.beforeExit()
		return exit.code
	}
	if errors.Is(err, errNo) {
		return exitNo
	}
	if sig, ok := errors.AsType[*signalError](err); err != nil && !(ok && sig.signal == syscall.SIGPIPE) {
		s.printStderr(command, err.Error()+certificateHint(err))
	}
	return exitCode(err)
}

// signalOr replaces a non-nil err with the signal that ended ctx, if there was one.
func signalOr(ctx context.Context, err error) error {
	if sig, ok := errors.AsType[*signalError](context.Cause(ctx)); ok && err != nil {
		return sig
	}
	return err
}

// wraps reports whether err is or wraps an E.
func wraps[E error](err error) bool {
	_, ok := errors.AsType[E](err)
	return ok
}
