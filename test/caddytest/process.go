package caddytest

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/caddylock/caddylock/test/orphans"
	"github.com/caddylock/caddylock/test/poll"
)

// Process is a child process that logs to a file.
type Process struct {
	// Cmd has started, and the Process waits for it. Its ProcessState is valid after the exit.
	Cmd *exec.Cmd

	logFile string
	exited  chan struct{}
}

// Start starts cmd on the calling thread. Its standard error goes to a new file in logDir, and so
// does its standard output unless cmd redirects that. The process ends with this one at the latest.
func Start(cmd *exec.Cmd, logDir string) (*Process, error) {
	log, err := os.CreateTemp(logDir, "*.log")
	if err != nil {
		return nil, err
	}
	defer func() { _ = log.Close() }()

	cmd.Stderr = log
	if cmd.Stdout == nil {
		cmd.Stdout = log
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	dismiss, err := orphans.Guard(cmd.Process.Pid)
	if err != nil {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		return nil, err
	}

	p := &Process{Cmd: cmd, logFile: log.Name(), exited: make(chan struct{})}
	go func() {
		_ = cmd.Wait()
		dismiss()
		close(p.exited)
	}()
	return p, nil
}

// Pid returns the ID of the process, which may have exited.
func (p *Process) Pid() int { return p.Cmd.Process.Pid }

// Exited returns a channel that is closed when the process has exited.
func (p *Process) Exited() <-chan struct{} { return p.exited }

// Running reports whether the process has not exited yet.
func (p *Process) Running() bool {
	select {
	case <-p.exited:
		return false
	default:
		return true
	}
}

// ReadLog returns the output of the process so far.
func (p *Process) ReadLog() (string, error) {
	text, err := os.ReadFile(p.logFile)
	return string(text), err
}

// Await polls check like [poll.Within]. If the process exits first, Await returns at once, with an
// error that has the last line of the log.
func (p *Process) Await(ctx context.Context, limit time.Duration, check func() error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	return poll.Within(ctx, limit, func() error {
		if !p.Running() {
			cancel(p.exitError())
		}
		return check()
	})
}

func (p *Process) exitError() error {
	log, _ := p.ReadLog() // The exit status is of use without the log.
	log = strings.TrimSpace(log)
	lastLine := log[strings.LastIndex(log, "\n")+1:]
	return fmt.Errorf("%s ended with %s: %s", p.Cmd.Path, p.Cmd.ProcessState, lastLine)
}
