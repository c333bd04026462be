package supervisor

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// dieWithWrapper makes the kernel kill the command when the thread that started it exits, as
// happens when the wrapper is killed.
func dieWithWrapper(attr *syscall.SysProcAttr) { attr.Pdeathsig = syscall.SIGKILL }

// adoptOrphans makes this process the parent of the command's orphans, so that they are reaped even
// in a container whose init does not reap. On kernels without this feature, init reaps them.
func adoptOrphans() { _ = unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) }
