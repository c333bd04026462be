//go:build unix

package cli

import (
	"os"

	"golang.org/x/sys/unix"
)

// TerminatingSignals lists the signals that end a process by default.
func TerminatingSignals() []os.Signal {
	return []os.Signal{
		unix.SIGINT, unix.SIGTERM, unix.SIGHUP, unix.SIGQUIT, unix.SIGABRT, unix.SIGUSR1, unix.SIGUSR2, unix.SIGALRM,
	}
}
