package supervisor

import (
	"cmp"
	"io"
	"os"
	"os/signal"
	"runtime"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// os.StartProcess learns of a failed exec through a pipe. A seccomp filter such as systemd's
// SystemCallFilter=~@ipc kills a process that creates one, and no call tells what a filter forbids.
// So under any filter, this file starts processes, with a socket pair in place of the pipe.
//
// The child of a fork has no Go runtime. It must not allocate, grow its stack or handle a signal, so
// it only works through a list of system calls that its parent has prepared.

const (
	maxSignal = 64
	// sigsetBytes is the size of the kernel's signal set.
	sigsetBytes = maxSignal / 8
)

// needsOwnFork reports whether this process has a seccomp filter and a processor that forkExec
// supports.
func needsOwnFork() bool {
	mode, _ := unix.PrctlRetInt(unix.PR_GET_SECCOMP, 0, 0, 0, 0)
	return mode == unix.SECCOMP_MODE_FILTER && (runtime.GOARCH == "amd64" || runtime.GOARCH == "arm64")
}

// child is the memory that the child of the fork uses.
type child struct {
	// calls holds the number and the arguments of each system call. The last one is execve.
	calls [][5]uintptr
	// pinned keeps the memory in place that calls points to.
	pinned runtime.Pinner
	// status is the socket to which the child writes errno if a call fails.
	status uintptr
	errno  byte
	pid    int32
	// mask is the signal mask of the parent's thread.
	mask unix.Sigset_t
}

// forkExec is like startProcess. The process gets a new group. The caller must be locked to its thread.
//
// Reliance: The child of a fork can make raw system calls without the runtime. os.StartProcess creates a
// pipe, and some filters kill a process for that. See TestProcessCommandInheritsTheSameUnderSeccompFilter.
func forkExec(path string, argv []string, attr *os.ProcAttr) (pid int, err error) {
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return 0, err
	}
	status := os.NewFile(uintptr(pair[0]), "status")
	defer func() { _ = status.Close() }()
	c := &child{status: uintptr(pair[1])}
	defer c.pinned.Unpin()
	c.planProcess(attr, pair[0])
	copies, err := c.planFiles(attr.Files)
	c.planSignals()
	if err = cmp.Or(err, c.planExec(path, argv, attr.Env)); err == nil {
		pid, err = c.start()
	}
	for _, fd := range append(copies, pair[1]) {
		_ = unix.Close(fd)
	}
	if errno, _ := io.ReadAll(status); len(errno) > 0 {
		_, _ = syscall.Wait4(pid, nil, 0, nil)
		return 0, syscall.Errno(errno[0])
	}
	return pid, err
}

func (c *child) plan(call ...uintptr) {
	c.calls = append(c.calls, [5]uintptr{})
	copy(c.calls[len(c.calls)-1][:], call)
}

// address returns p as the argument of a planned call.
func address[T any](c *child, p *T) uintptr {
	c.pinned.Pin(p)
	return uintptr(unsafe.Pointer(p))
}

func (c *child) planProcess(attr *os.ProcAttr, parentEnd int) {
	c.plan(unix.SYS_PRCTL, unix.PR_SET_PDEATHSIG, uintptr(attr.Sys.Pdeathsig))
	c.plan(unix.SYS_CLOSE, uintptr(parentEnd))
	c.plan(unix.SYS_WRITE, c.status) // Writing nothing fails if the wrapper has died already.
	c.plan(unix.SYS_SETPGID)
	if attr.Sys.Foreground {
		c.plan(unix.SYS_IOCTL, uintptr(attr.Sys.Ctty), unix.TIOCSPGRP, address(c, &c.pid))
	}
}

// planFiles gives the child its files. Those that are not in place pass through copies with high numbers,
// because one of them may have the number that another needs. The caller closes the copies after the fork.
func (c *child) planFiles(files []*os.File) (copies []int, err error) {
	for i, file := range files {
		if i <= unix.Stderr && file.Fd() == uintptr(i) {
			continue
		}
		fd, err := unix.FcntlInt(file.Fd(), unix.F_DUPFD_CLOEXEC, len(files))
		if err != nil {
			return copies, err
		}
		copies = append(copies, fd)
		c.plan(unix.SYS_DUP3, uintptr(fd), uintptr(i))
	}
	return copies, nil
}

// planSignals removes the runtime's handlers, and then unblocks the signals.
func (c *child) planSignals() {
	defaultAction := address(c, new([4]uintptr))
	for sig := syscall.Signal(1); sig <= maxSignal; sig++ {
		if sig != unix.SIGKILL && sig != unix.SIGSTOP && !signal.Ignored(sig) {
			c.plan(unix.SYS_RT_SIGACTION, uintptr(sig), defaultAction, 0, sigsetBytes)
		}
	}
	c.plan(unix.SYS_RT_SIGPROCMASK, unix.SIG_SETMASK, address(c, &c.mask), 0, sigsetBytes)
}

func (c *child) planExec(path string, argv, environ []string) error {
	args, err := syscall.SlicePtrFromStrings(append([]string{path}, argv...))
	if err != nil {
		return err
	}
	env, err := syscall.SlicePtrFromStrings(environ)
	if err != nil {
		return err
	}
	c.plan(unix.SYS_EXECVE, address(c, args[0]), address(c, &args[1]), address(c, &env[0]))
	return nil
}

// start forks with all signals blocked.
func (c *child) start() (pid int, err error) {
	// Go has raised the limit of open files. Exec restores it even if it fails.
	_ = syscall.Exec("", nil, nil)
	var all unix.Sigset_t
	for i := range all.Val {
		all.Val[i] = ^all.Val[i]
	}
	if err := unix.PthreadSigmask(unix.SIG_SETMASK, &all, &c.mask); err != nil {
		return 0, err
	}
	defer func() { _ = unix.PthreadSigmask(unix.SIG_SETMASK, &c.mask, nil) }()
	pid, errno := c.fork()
	if errno != 0 {
		return 0, errno
	}
	return pid, nil
}

// fork returns only in the parent.
//
//go:nosplit
//go:norace
//go:nocheckptr
func (c *child) fork() (int, syscall.Errno) {
	pid, _, errno := syscall.RawSyscall6(unix.SYS_CLONE, uintptr(unix.SIGCHLD), 0, 0, 0, 0, 0)
	if pid != 0 || errno != 0 {
		return int(pid), errno
	}
	pid, _, _ = syscall.RawSyscall6(unix.SYS_GETPID, 0, 0, 0, 0, 0, 0)
	c.pid = int32(pid)
	for i := 0; i < len(c.calls) && errno == 0; i++ {
		call := &c.calls[i]
		_, _, errno = syscall.RawSyscall6(call[0], call[1], call[2], call[3], call[4], 0, 0)
	}
	c.errno = byte(errno)
	_, _, _ = syscall.RawSyscall6(unix.SYS_WRITE, c.status, uintptr(unsafe.Pointer(&c.errno)), 1, 0, 0, 0)
	for {
		_, _, _ = syscall.RawSyscall6(unix.SYS_EXIT_GROUP, 1, 0, 0, 0, 0, 0)
	}
}
