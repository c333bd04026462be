package supervisor

import (
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// spawn starts the command, and makes the kernel kill its group when the wrapper dies, until disarm
// is called. The calling goroutine must stay locked to its thread until the command has exited.
func spawn(path string, argv []string, attr *os.ProcAttr) (pid int, disarm func(), err error) {
	attr.Sys.Pdeathsig = syscall.SIGKILL // It covers the command until killWithWrapper covers the group.
	if pid, err = startChild(path, argv, attr); err != nil {
		return 0, nil, err
	}
	return pid, killWithWrapper(pid), nil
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
// the kernel closes first triggers the other. Errors are dropped, because a sandbox may lack the feature,
// and the command is running by now.
//
// The [guard] kills the group too, but a moment later. By then the kernel would have continued a group
// that Ctrl+Z has stopped. And an image without a shell has no guard.
func killWithWrapper(group int) (disarm func()) {
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return func() {}
	}
	set := func(command, value int) {
		for _, end := range pair {
			_, _ = unix.FcntlInt(uintptr(end), command, value)
		}
	}

	set(unix.F_SETOWN, -group)
	set(unix.F_SETSIG, int(unix.SIGKILL))
	set(unix.F_SETFL, unix.O_ASYNC)
	return func() { set(unix.F_SETFL, 0) }
}
