//go:build unix

package supervisor

import (
	"os"

	"golang.org/x/sys/unix"
)

// terminal is the wrapper's controlling terminal, if any. The wrapper lends it to the command, so
// that the command can read from it and is the only one to receive Ctrl+C.
type terminal struct{ *os.File }

// openTerminal opens /dev/tty for the life of the process, and falls back to stdin.
func openTerminal(stdin *os.File) terminal {
	if file, err := os.OpenFile("/dev/tty", os.O_RDWR, 0); err == nil {
		return terminal{file}
	}
	return terminal{stdin}
}

// isForeground reports whether group is the terminal's foreground process group.
func (t terminal) isForeground(group int) bool {
	foreground, err := unix.IoctlGetInt(int(t.Fd()), unix.TIOCGPGRP)
	return err == nil && foreground == group
}

// setForeground moves group to the foreground. A caller in the background must ignore SIGTTOU. The
// call fails only if the terminal is gone, so the error is dropped.
func (t terminal) setForeground(group int) {
	_ = unix.IoctlSetPointerInt(int(t.Fd()), unix.TIOCSPGRP, group)
}

// isJobOfShell reports whether a shell can continue the wrapper's group after a stop. A session
// leader, such as a container's first process, has no such shell.
func isJobOfShell() bool {
	session, err := unix.Getsid(0)
	return err == nil && session != unix.Getpgrp()
}
