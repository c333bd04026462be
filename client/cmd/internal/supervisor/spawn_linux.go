package supervisor

import (
	"errors"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// spawn starts the command, and makes the kernel kill its group when the wrapper dies. The calling
// goroutine must stay locked to its thread until the command has exited.
func spawn(path string, argv []string, attr *os.ProcAttr) (pid int, err error) {
	attr.Sys.Pdeathsig = syscall.SIGKILL // It covers the command until killWithWrapper covers the group.
	if pid, err = startChild(path, argv, attr); err == nil {
		_ = killWithWrapper(pid) // A sandbox may lack the feature, and the command is running by now.
	}
	return pid, err
}

// startChild starts a process that the caller reaps by its ID. The calling goroutine must be locked to
// its thread.
func startChild(path string, argv []string, attr *os.ProcAttr) (pid int, err error) {
	if needsOwnFork() {
		return forkExec(path, argv, attr)
	}
	return startProcess(path, argv, attr)
}

// killWithWrapper makes the kernel send SIGKILL to group when this process ends, for whatever
// reason. It leaves a socket pair open whose ends send that signal in place of SIGIO. The end that
// the kernel closes first triggers the other.
//
// The [guard] kills the group too, but a moment later. By then the kernel would have continued a group
// that Ctrl+Z has stopped. And an image without a shell has no guard.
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
