package command

import (
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
)

// system holds the process resources that subcommands use. Tests substitute their own.
type system struct {
	stdin, stdout, stderr *os.File
	// args and environ have the format of os.Args and os.Environ.
	args, environ []string
	// notify and stopNotify stand for signal.Notify and signal.Stop.
	notify     func(c chan<- os.Signal, signals ...os.Signal)
	stopNotify func(c chan<- os.Signal)
	// exit returns an error that ends the process with code.
	exit func(code int) error
}

func processSystem() *system {
	return &system{
		stdin: os.Stdin, stdout: os.Stdout, stderr: os.Stderr,
		args: os.Args, environ: os.Environ(),
		notify: notifyUnlessIgnored, stopNotify: signal.Stop,
		exit: exitThroughCaddy,
	}
}

// notifyUnlessIgnored is like signal.Notify but skips ignored signals, such as SIGHUP under nohup
// or SIGINT in a background job.
func notifyUnlessIgnored(c chan<- os.Signal, signals ...os.Signal) {
	for _, sig := range signals {
		if !signal.Ignored(sig) {
			signal.Notify(c, sig)
		}
	}
}

// surviveClosedPipes catches SIGPIPE, so that a closed stdout or stderr cannot kill the process
// before it releases its locks. Ignoring the signal would also affect child processes.
func (s *system) surviveClosedPipes() (undo func()) {
	c := make(chan os.Signal, 1)
	s.notify(c, syscall.SIGPIPE)
	return func() { s.stopNotify(c) }
}

// getenv is like os.Getenv.
func (s *system) getenv(name string) string {
	for _, entry := range slices.Backward(s.environ) {
		if value, ok := strings.CutPrefix(entry, name+"="); ok {
			return value
		}
	}
	return ""
}

// print writes text to standard output. Unlike [screen.print], it reports a closed pipe as a
// failure.
func (s *system) print(text string) error {
	if _, err := s.stdout.WriteString(text); err != nil {
		return fmt.Errorf("writing the output: %w", err)
	}
	return nil
}

// printStderr writes one line to standard error and ignores write errors.
func (s *system) printStderr(command, message string) {
	_, _ = fmt.Fprintf(s.stderr, "%s: %s\n", command, printable(strings.ReplaceAll(message, "\n", "; ")))
}
