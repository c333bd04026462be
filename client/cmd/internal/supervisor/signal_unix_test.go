//go:build unix

package supervisor

import (
	"os/exec"
	"syscall"
	"testing"
)

// startGroup starts a process that leads a group. end terminates it, and returns the signal that it died of.
func startGroup(t *testing.T) (pid int, end func() syscall.Signal) {
	t.Helper()
	sleep := exec.CommandContext(t.Context(), "sleep", "3600")
	sleep.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := sleep.Start(); err != nil {
		t.Fatal(err)
	}
	return sleep.Process.Pid, func() syscall.Signal {
		_ = sleep.Process.Signal(syscall.SIGTERM)
		_ = sleep.Wait()
		return sleep.ProcessState.Sys().(syscall.WaitStatus).Signal()
	}
}

// After the command's exit, its ID may belong to an unrelated process.
func TestSignalMainSignalsTheCommandUntilItExitsAndThenItsGroup(t *testing.T) {
	t.Parallel()
	for _, exited := range []bool{false, true} {
		pid, endProcess := startGroup(t)
		group, endGroup := startGroup(t)
		j := &job{pid: pid, group: group, signalMain: true, ended: make(chan struct{})}
		if exited {
			close(j.ended)
		}

		j.signal(syscall.SIGALRM)
		reachedProcess, reachedGroup := endProcess() == syscall.SIGALRM, endGroup() == syscall.SIGALRM
		if reachedProcess == exited || reachedGroup != exited {
			t.Errorf("the command has exited: %t; the signal reached its ID: %t, and its group: %t", exited, reachedProcess, reachedGroup)
		}
	}
}

// gunicorn reloads at HUP, and its workers die of it. A shell must not outlive the INT or QUIT of its step.
func TestSignalMainKeepsSixSignalsFromTheGroup(t *testing.T) {
	t.Parallel()
	j := &job{signalMain: true, ended: make(chan struct{})}
	for sig, want := range map[syscall.Signal]bool{
		syscall.SIGHUP: true, syscall.SIGTERM: true, syscall.SIGUSR1: true, syscall.SIGUSR2: true, syscall.SIGALRM: true, syscall.SIGABRT: true,
		syscall.SIGINT: false, syscall.SIGQUIT: false, syscall.SIGWINCH: false, syscall.SIGTSTP: false, syscall.SIGCONT: false, syscall.SIGKILL: false,
	} {
		if got := j.isForCommandAlone(sig); got != want {
			t.Errorf("the signal %q spares the group: %t, want %t", sig, got, want)
		}
	}
}
