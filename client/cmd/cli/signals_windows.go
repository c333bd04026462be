package cli

import (
	"os"
	"syscall"
)

// TerminatingSignals covers Ctrl+C, Ctrl+Break and closing the console.
func TerminatingSignals() []os.Signal { return []os.Signal{os.Interrupt, syscall.SIGTERM} }
