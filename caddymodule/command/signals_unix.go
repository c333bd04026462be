//go:build unix

package command

import (
	"os"

	"golang.org/x/sys/unix"
)

// terminatingSignals lists the signals that end a process by default.
func terminatingSignals() []os.Signal {
	return []os.Signal{
		unix.SIGINT, unix.SIGTERM, unix.SIGHUP, unix.SIGQUIT, unix.SIGUSR1, unix.SIGUSR2, unix.SIGALRM,
	}
}

// jobControlSignals lists the signals that are forwarded in addition to terminatingSignals.
func jobControlSignals() []os.Signal {
	return []os.Signal{unix.SIGWINCH, unix.SIGCONT, unix.SIGTSTP}
}
