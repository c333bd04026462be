package supervisor

import (
	"errors"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// needsGuard reports whether the command would outlive a killed wrapper without a [guard].
const needsGuard = false

// spawn starts the command, and makes the kernel kill its group when the wrapper dies. The calling
// goroutine must stay locked to its thread until the command has exited.
func spawn(path string, argv []string, attr *os.ProcAttr) (pid int, err error) {
	attr.Sys.Pdeathsig = syscall.SIGKILL // It covers the command until killWithWrapper covers the group.
	start := startProcess
	if needsOwnFork() {
		start = forkExec
	}
	if pid, err = start(path, argv, attr); err == nil {
		_ = killWithWrapper(pid) // A sandbox may lack the feature, and the command is running by now.
	}
	return pid, err
}

// killWithWrapper makes the kernel send SIGKILL to group when this process ends, for whatever
// reason. It leaves a socket pair open whose ends send that signal in place of SIGIO. The end that
// the kernel closes first triggers the other.
func killWithWrapper(group int) error {
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	for _, end := range pair {
		_, ownerErr := unix.FcntlInt(uintptr(end), unix.F_SETOWN, -group)
		_, signalErr := unix.FcntlInt(uintptr(end), unix.F_SETSIG, int(unix.SIGKILL))
		_, asyncErr := unix.FcntlInt(uintptr(end), unix.F_SETFL, unix.O_ASYNC)
		err = errors.Join(err, ownerErr, signalErr, asyncErr)
	}
	return err
}
